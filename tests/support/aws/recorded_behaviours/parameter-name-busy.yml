what: "After deleting a parameter, wait for at least 30 seconds to create a parameter with the same name."
source: botocore's model of ssm, DeleteParametersRequest.Names
answers:
  - {actions: [PutParameter], after: DeleteParameters, times: 2, code: TooManyUpdates, message: "There are concurrent updates for a resource that supports one update at a time."}
