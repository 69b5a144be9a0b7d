// Managed by primetime (roles/hbase); edits are lost
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.stream.Collectors;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.HRegionLocation;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.CompactionState;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;

/**
 * Usage: Compactions SECONDS [DONE...]. Rewrites the regions that are not DONE without their deleted cells.
 *
 * It begins none after SECONDS, and prints "compacted REGION" or "left REGION" for each. A RegionServer gets one region
 * at a time: a request for the whole table would wait in its queue, and could start during the next show.
 */
public class Compactions {
  static final List<String> TABLES = List.of("events", "deadletters", "arrivals");

  public static void main(String[] args) {
    Configuration configuration = HBaseConfiguration.create();
    configuration.setInt("hbase.rpc.timeout", 10 * 60 * 1000); // for a flush
    try (Connection connection = ConnectionFactory.createConnection(configuration)) {
      List<HRegionLocation> left = new ArrayList<>();
      for (String table : TABLES) {
        if (!table.equals("arrivals") || connection.getAdmin().tableExists(TableName.valueOf(table))) {
          left.addAll(connection.getRegionLocator(TableName.valueOf(table)).getAllRegionLocations());
        }
      }
      left.removeIf(each -> List.of(args).contains(each.getRegion().getEncodedName()));
      long endMs = System.currentTimeMillis() + Long.parseLong(args[0]) * 1000;
      do {
        var round = left.stream().collect(Collectors.toMap(HRegionLocation::getServerName, each -> each, (a, b) -> a));
        compact(connection.getAdmin(), round.values());
        left.removeIf(each -> round.get(each.getServerName()) == each); // equals() compares only their servers
      } while (!left.isEmpty() && System.currentTimeMillis() < endMs);
      left.forEach(each -> System.out.println("left " + each.getRegion().getEncodedName()));
    } catch (Exception error) {
      System.err.println(error.toString().lines().findFirst().get());
      System.exit(1);
    }
    System.exit(0);
  }

  static void compact(Admin admin, Collection<HRegionLocation> regions) throws Exception {
    for (HRegionLocation each : regions) {
      byte[] region = each.getRegion().getRegionName();
      admin.flushRegion(region); // the markers of a deletion may still be in memory
      awaitIdle(admin, region); // beside another compaction, it would not get all files
      admin.majorCompactRegion(region);
    }
    for (HRegionLocation each : regions) {
      awaitIdle(admin, each.getRegion().getRegionName());
      System.out.println("compacted " + each.getRegion().getEncodedName());
    }
  }

  static void awaitIdle(Admin admin, byte[] region) throws Exception {
    while (admin.getCompactionStateForRegion(region) != CompactionState.NONE) {
      Thread.sleep(200);
    }
  }
}
