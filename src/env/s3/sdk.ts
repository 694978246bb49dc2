/**
 * The part of the AWS SDK that nokv uses. The build replaces this module with a bundle of it (scripts/build/s3.mjs),
 * from which the SDK's credential providers, its reader of AWS profiles and its client for instance metadata are
 * removed.
 */
export {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
