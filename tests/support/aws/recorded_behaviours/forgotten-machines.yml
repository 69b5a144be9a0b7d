what: EC2 shows a terminated instance for a while only and its client token stays good for a day.
source: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/Run_Instance_Idempotency.html
answers:
  - {actions: [DescribeInstances], times: 1000000, when: {Filter.1.Name: "tag:primetime:node$"}, nothing: true}
