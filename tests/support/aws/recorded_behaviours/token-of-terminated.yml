what: A client token is good for 24 hours; one whose instance has been terminated is refused.
source: https://docs.aws.amazon.com/AWSEC2/latest/APIReference/Run_Instance_Idempotency.html
answers:
  - {actions: [RunInstances], each: ClientToken, token_of: terminated, times: 1000000, code: IdempotentInstanceTerminated, message: "The request to launch an instance uses the same client token as a previous request for which the instance has been terminated. Please use a different client token."}
