what: Auto Scaling refuses a target group that it does not know. That this happens to a new one is assumed.
source: the message is quoted from public reports of AttachLoadBalancerTargetGroups
answers:
  - {actions: [CreateAutoScalingGroup], code: ValidationError, message: "Provided Target Groups may not be valid. Please ensure they exist and try again."}
