what: Another team's target group sends to a function, so it has no port; it may go between two calls.
source: botocore's model of elbv2, TargetGroup.Port and DescribeTags
answers:
  - actions: [DescribeTargetGroups]
    times: 1000000
    adds:
      TargetGroups: >-
        <member><TargetGroupArn>arn:aws:elasticloadbalancing:eu-central-1:123456789012:targetgroup/x/1</TargetGroupArn><TargetGroupName>x</TargetGroupName><TargetType>lambda</TargetType></member>
  # Calls about several resources, or about this one. AWS never says this of a single resource that exists.
  - &gone {actions: [DescribeTags], times: 2, when: {ResourceArns.member.2: "."}, code: TargetGroupNotFound, message: One or more target groups not found}
  - {<<: *gone, when: {ResourceArns.member.1: "targetgroup/x/"}}
