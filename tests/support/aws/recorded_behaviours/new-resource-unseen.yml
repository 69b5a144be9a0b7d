what: What was just made is missing from the next lists.
source: https://docs.aws.amazon.com/ec2/latest/devguide/eventual-consistency.html
answers:
  - {actions: [DescribeVpcs], after: CreateVpc, nothing: true}
  - {actions: [DescribeInternetGateways], after: CreateInternetGateway, nothing: true}
  - {actions: [DescribeRouteTables], after: CreateRouteTable, nothing: true}
