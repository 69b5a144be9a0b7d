what: A new bucket does not take its first object. That is assumed, since S3's consistency covers only objects.
source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/Welcome.html#ConsistencyModel
answers:
  - {actions: [PutObject], after: CreateBucket, code: NoSuchBucket, status: 404, message: "The specified bucket does not exist"}
