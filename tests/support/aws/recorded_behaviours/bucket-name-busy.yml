what: For up to an hour after a bucket is deleted, one of the same name cannot be made.
source: https://github.com/aws/aws-cli/issues/2593, https://github.com/aws-controllers-k8s/community/issues/188
answers:
  - {actions: [CreateBucket], after: DeleteBucket, each: Bucket, times: 3, status: 409, code: OperationAborted, message: "A conflicting conditional operation is currently in progress against this resource. Please try again."}
