what: An account's calls are limited by token buckets; whoever has used them up is refused for a moment.
source: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/query-api-troubleshooting.html, botocore's models of iam and ssm
answers:
  - {actions: [DescribeInstances, CreateSubnet, CreateSecurityGroup], status: 503, code: RequestLimitExceeded, message: "Request limit exceeded."}
  - {actions: [CreateRole, DeleteRole], status: 409, code: ConcurrentModification, message: "The request was rejected because multiple requests to change this object were submitted simultaneously."}
  - {actions: [DeleteInstanceProfile], status: 409, code: EntityTemporarilyUnmodifiable, message: "It cannot be changed now."}
  - {actions: [PutParameter], code: TooManyUpdates, message: "There are concurrent updates for a resource that supports one update at a time."}
