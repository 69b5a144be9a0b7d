what: An id that was just made "might not have propagated"; repeat with growing waits.
source: https://docs.aws.amazon.com/ec2/latest/devguide/eventual-consistency.html
answers:
  - {actions: [CreateSubnet], code: InvalidVpcID.NotFound, message: "The vpc ID '{VpcId}' does not exist"}
  - {actions: [AttachInternetGateway], code: InvalidInternetGatewayID.NotFound, message: "The internetGateway ID '{InternetGatewayId}' does not exist"}
  - {actions: [CreateRoute], code: InvalidRouteTableID.NotFound, message: "The routeTable ID '{RouteTableId}' does not exist"}
  - {actions: [ModifySubnetAttribute], code: InvalidSubnetID.NotFound, message: "The subnet ID '{SubnetId}' does not exist"}
  - {actions: [AuthorizeSecurityGroupIngress], code: InvalidGroup.NotFound, message: "The security group '{GroupId}' does not exist"}
  - {actions: [RunInstances], code: InvalidLaunchTemplateId.NotFound, message: "The specified launch template does not exist."}
  - {actions: [CreateListener], code: TargetGroupNotFound, message: "One or more target groups not found"}
