import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.function.UnaryOperator;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/**
 * Replaces only Jenkins' war and agent.jar. It needs from its host what Jenkins' Main and WebAppMain need at their
 * start; without arguments it checks that and exits. It has no plugins or jobs, one fixed password and one agent, which
 * logs in with a plain request in place of a WebSocket.
 */
public class StandIn {
    static final String LOGIN = "admin:a password with $paces", AGENT = "primetime-1", SECRET = "5ec2e7".repeat(10);

    public static void main(String[] given) throws Exception {
        List<String> arguments = new ArrayList<>();
        for (String argument : given) {
            // The agent's parser replaces each @file by its lines.
            arguments.addAll(argument.startsWith("@") ? Files.readAllLines(Path.of(argument.substring(1)))
                : List.of(argument.split("=", argument.startsWith("--http") ? 2 : 1)));
        }
        UnaryOperator<String> option = name -> arguments.get(arguments.indexOf(name) + 1);
        require(List.of(21, 25).contains(Runtime.version().feature()), "a supported Java");
        require(new ProcessBuilder("git", "--version").start().waitFor() == 0, "git");
        if (arguments.contains("-webSocket")) {
            connect(option);
            return;
        }
        new java.awt.Font("SansSerif", java.awt.Font.BOLD, 18).getFamily();
        Files.delete(Files.createTempFile("start", null));
        if (!arguments.isEmpty()) {
            Files.createDirectories(Path.of(System.getenv("JENKINS_HOME"), "war"));
            require(Files.readString(Path.of(System.getenv("CASC_JENKINS_CONFIG"))).contains(AGENT), "its agent");
            int port = Integer.parseInt(option.apply("--httpPort"));
            HttpServer server = HttpServer.create(new InetSocketAddress(option.apply("--httpListenAddress"), port), 0);
            server.createContext("/", StandIn::answer);
            server.start();
        }
    }

    static void require(boolean isMet, String need) {
        if (!isMet) throw new IllegalStateException("Jenkins needs " + need);
    }

    static void answer(HttpExchange request) throws IOException {
        UnaryOperator<String> header = request.getRequestHeaders()::getFirst;
        byte[] body = {};
        int status = 200;
        switch (request.getRequestURI().getPath()) {
            case "/login" -> { }
            case "/jnlpJars/agent.jar" -> body = Files.readAllBytes(Path.of(System.getProperty("java.class.path")));
            case "/computer/" + AGENT + "/jenkins-agent.jnlp" -> {
                String login = "Basic " + Base64.getEncoder().encodeToString(LOGIN.getBytes());
                String xml = "<jnlp><application-desc><argument>%s</argument><argument>%s</argument></application-desc></jnlp>";
                if (login.equals(header.apply("Authorization"))) body = xml.formatted(SECRET, AGENT).getBytes();
                else status = 401;
            }
            case "/wsagents/" -> {
                if (AGENT.equals(header.apply("Node-Name")) && SECRET.equals(header.apply("Secret-Key"))) {
                    System.out.println("agent connected");
                } else status = 403;
            }
            default -> status = 404;
        }
        request.sendResponseHeaders(status, body.length);
        request.getResponseBody().write(body);
        request.close();
    }

    static void connect(UnaryOperator<String> option) throws Exception {
        Files.createDirectories(Path.of(option.apply("-workDir"), "remoting"));
        KeyStore trusted = KeyStore.getInstance("PKCS12");
        trusted.load(null, null);
        var pem = new ByteArrayInputStream(option.apply("-cert").getBytes());
        trusted.setCertificateEntry("given", CertificateFactory.getInstance("X.509").generateCertificate(pem));
        TrustManagerFactory trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(trusted);
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(null, trust.getTrustManagers(), null);
        var request = (HttpsURLConnection) URI.create(option.apply("-url") + "wsagents/").toURL().openConnection();
        request.setSSLSocketFactory(tls.getSocketFactory());
        request.setRequestProperty("Node-Name", option.apply("-name"));
        request.setRequestProperty("Secret-Key", option.apply("-secret"));
        require(request.getResponseCode() == 200, "the agent's name and secret");
        Thread.sleep(Long.MAX_VALUE);
    }
}
