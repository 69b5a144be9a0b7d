what: A scheduled action whose start has passed is refused.
source: https://github.com/hashicorp/terraform-provider-aws/pull/3033
answers:
  - {actions: [PutScheduledUpdateGroupAction], code: ValidationError, message: "Given start time is in the past"}
