<?xml version="1.0" encoding="UTF-8"?>
<!-- Managed by primetime (roles/hbase); edits are lost -->
<!-- Metrics, the configuration and the master's status. Everything else is refused, for example the profiler, changes of
     log levels, a table's page, which can split it, and a RegionServer's status, which can quote clients' requests. -->
<web-app xmlns="http://xmlns.jcp.org/xml/ns/javaee" version="3.1">
  <security-constraint>
    <web-resource-collection>
      <web-resource-name>refused</web-resource-name>
      <url-pattern>/*</url-pattern>
    </web-resource-collection>
    <auth-constraint/>
  </security-constraint>
  <security-constraint>
    <web-resource-collection>
      <web-resource-name>open</web-resource-name>
      <url-pattern>/api/v1/admin/cluster_metrics/*</url-pattern>
      <url-pattern>/conf</url-pattern>
      <url-pattern>/jmx</url-pattern>
      <url-pattern>/master-status</url-pattern>
      <url-pattern>/prometheus</url-pattern>
    </web-resource-collection>
  </security-constraint>
</web-app>
