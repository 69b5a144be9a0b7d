what: A role and its instance profile are known to EC2 and Auto Scaling some seconds after IAM has made them, one after the other.
source: https://github.com/hashicorp/terraform/issues/2660, https://github.com/hashicorp/terraform/issues/15341
answers:
  - {actions: [RunInstances], code: InvalidParameterValue, message: "Value (x) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name"}
  - {actions: [RunInstances], code: InvalidParameterValue, message: "IAM Instance Profile \"arn:aws:iam::1:instance-profile/x\" has no associated IAM Roles"}
  - {actions: [CreateAutoScalingGroup], code: ValidationError, message: "You must use a valid fully-formed launch template. Invalid IamInstanceProfile: x"}
  - {actions: [AddRoleToInstanceProfile], code: NoSuchEntity, status: 404, message: "Instance Profile {InstanceProfileName} cannot be found."}
