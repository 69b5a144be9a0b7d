// Managed by primetime (roles/hbase); edits are lost
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import org.apache.hadoop.conf.Configuration;
import org.apache.hadoop.fs.Path;
import org.apache.hadoop.hbase.Cell;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.Admin;
import org.apache.hadoop.hbase.client.BufferedMutator;
import org.apache.hadoop.hbase.client.Connection;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.Result;
import org.apache.hadoop.hbase.client.Scan;
import org.apache.hadoop.hbase.client.SnapshotDescription;
import org.apache.hadoop.hbase.client.TableSnapshotScanner;
import org.apache.hadoop.hbase.util.CommonFSUtils;

/**
 * Snapshots of primetime's tables. Java runs this file without a build.
 *
 * <pre>
 * take DAYS            takes one that HBase keeps for DAYS, and prints "taken NAME"
 * scheduled DAYS       the same, unless another master has just taken one
 * restore NAME DAYS    takes one, prints "taken NAME", and returns the tables to NAME; can be repeated
 * delete NAME          deletes it; can be repeated
 * </pre>
 *
 * A snapshot NAME consists of HBase's snapshots "primetime-NAME-TABLE". It is complete when it has the table events.
 */
public class Snapshots {
  static final String PREFIX = "primetime-";
  static final String EVENTS = "events";
  static final String FORGOTTEN = "forgotten";
  static final String POLLS = "polls";
  // The ledger is saved first and restored last, so it never counts an event that the other tables lack.
  static final List<String> SAVED = List.of(FORGOTTEN, POLLS, "ledger", "deadletters", EVENTS);
  static final List<String> RESTORED = List.of(EVENTS, "deadletters", "ledger");
  static final Duration RECENT = Duration.ofMinutes(30);
  static final DateTimeFormatter NAME = DateTimeFormatter.ofPattern("yyyyMMdd'T'HHmmss'Z'").withZone(ZoneOffset.UTC);

  final Connection connection;
  final Admin admin;

  Snapshots(Connection connection) throws IOException {
    this.connection = connection;
    this.admin = connection.getAdmin();
  }

  public static void main(String[] args) {
    Configuration configuration = HBaseConfiguration.create();
    configuration.setInt("hbase.snapshot.master.timeout.millis", 20 * 60 * 1000);
    try (Connection connection = ConnectionFactory.createConnection(configuration)) {
      Snapshots snapshots = new Snapshots(connection);
      switch (args[0]) {
        case "take" -> snapshots.take(Integer.parseInt(args[1]));
        case "scheduled" -> snapshots.takeUnlessRecent(Integer.parseInt(args[1]));
        case "restore" -> snapshots.restore(args[1], Integer.parseInt(args[2]));
        case "delete" -> snapshots.delete(args[1]);
        default -> throw new IllegalArgumentException("no command " + args[0]);
      }
    } catch (Exception error) {
      System.err.println(error.toString().lines().findFirst().get());
      System.exit(1);
    }
    System.exit(0);
  }

  void takeUnlessRecent(int days) throws IOException {
    long since = Instant.now().minus(RECENT).toEpochMilli();
    if (snapshotsOf(EVENTS).stream().noneMatch(snapshot -> snapshot.getCreationTime() > since)) {
      take(days);
    }
  }

  void take(int days) throws IOException {
    if (!admin.tableExists(TableName.valueOf(EVENTS))) {
      throw new IOException("the table events does not exist");
    }
    String name = NAME.format(Instant.now());
    for (String table : SAVED) {
      if (admin.tableExists(TableName.valueOf(table))) {
        admin.snapshot(part(name, table), TableName.valueOf(table), Map.of("TTL", Duration.ofDays(days).toSeconds()));
      }
    }
    System.out.println((System.getenv("JOURNAL_STREAM") == null ? "" : "<6>") + "taken " + name);
  }

  void restore(String name, int days) throws IOException {
    for (String table : RESTORED) {
      if (admin.listSnapshots(Pattern.compile(Pattern.quote(part(name, table)))).isEmpty()) {
        throw new IOException("the snapshot " + name + " lacks the table " + table);
      }
    }
    merge(FORGOTTEN);
    merge(POLLS);
    // Shippers stop here, so the new snapshot has every event that they have deleted from their spools.
    for (String table : List.of("ledger", "deadletters", EVENTS)) {
      TableName tableName = TableName.valueOf(table);
      if (admin.tableExists(tableName) && !admin.isTableDisabled(tableName)) {
        admin.disableTable(tableName);
      }
    }
    try {
      if (admin.tableExists(TableName.valueOf(EVENTS))) {
        take(days);
      }
    } catch (IOException error) { // nothing has changed yet
      enableAll();
      throw error;
    }
    for (String table : RESTORED) {
      admin.restoreSnapshot(part(name, table), false); // also creates a missing table
    }
    enableAll();
  }

  /** The table events goes last, so the snapshot stays in the list until all of it is gone. */
  void delete(String name) throws IOException {
    for (String table : SAVED) {
      for (SnapshotDescription snapshot : admin.listSnapshots(Pattern.compile(Pattern.quote(part(name, table))))) {
        admin.deleteSnapshot(snapshot.getName());
      }
    }
  }

  void enableAll() throws IOException {
    for (String table : RESTORED) {
      TableName tableName = TableName.valueOf(table);
      if (admin.tableExists(tableName) && admin.isTableDisabled(tableName)) {
        admin.enableTable(tableName);
      }
    }
  }

  /** Adds the rows of all snapshots to a table, which may have been dropped. It never returns to an earlier state. */
  void merge(String name) throws IOException {
    TableName table = TableName.valueOf(name);
    Configuration configuration = connection.getConfiguration();
    Path scratch = new Path(CommonFSUtils.getRootDir(configuration).getParent(), "primetime-snapshot-scans");
    for (SnapshotDescription snapshot : snapshotsOf(name)) {
      if (!admin.tableExists(table)) {
        admin.cloneSnapshot(snapshot.getName(), table);
      } else if (admin.isTableDisabled(table)) {
        admin.enableTable(table);
      }
      Path folder = new Path(scratch, UUID.randomUUID().toString());
      try (TableSnapshotScanner rows = new TableSnapshotScanner(configuration, folder, snapshot.getName(), new Scan());
          BufferedMutator mutator = connection.getBufferedMutator(table)) {
        for (Result row : rows) {
          Put put = new Put(row.getRow());
          for (Cell cell : row.rawCells()) {
            put.add(cell);
          }
          mutator.mutate(put);
        }
      }
    }
    scratch.getFileSystem(configuration).delete(scratch, true);
  }

  /** Returns HBase's snapshots of a table, except those that have expired and are not deleted yet. */
  List<SnapshotDescription> snapshotsOf(String table) throws IOException {
    long now = System.currentTimeMillis();
    return admin.listSnapshots(Pattern.compile(part(".*", table))).stream()
        .filter(snapshot -> snapshot.getTtl() <= 0 || snapshot.getCreationTime() + snapshot.getTtl() * 1000 > now)
        .toList();
  }

  static String part(String name, String table) {
    return PREFIX + name + "-" + table;
  }
}
