what: A volume can be attached when its instance runs, which takes a while after RunInstances.
source: botocore's model of ec2, AttachVolume
answers:
  - {actions: [AttachVolume], times: 2, code: IncorrectState, message: "Instance '{InstanceId}' is not 'running'."}
