what: For a moment after an image is deregistered its snapshot is still in use.
source: botocore's model of ec2, DeregisterImage and DeleteSnapshot
answers:
  - {actions: [DeleteSnapshot], times: 2, code: InvalidSnapshot.InUse, message: "The snapshot {SnapshotId} is currently in use by ami-1"}
