// Makes the calls for which the Go SDK needs more than an address: host prefixes, a queue's own host, streams and presigned URLs.
// The arguments are an Express workflow, a queue's URL, and any third word to upload a stream.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/url"
	"os"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/servicediscovery"
	"github.com/aws/aws-sdk-go-v2/service/sfn"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

const text = "from Go"

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	settings := must(config.LoadDefaultConfig(ctx))

	query := &servicediscovery.DiscoverInstancesInput{NamespaceName: aws.String("shop"), ServiceName: aws.String("api")}
	fmt.Println(*must(servicediscovery.NewFromConfig(settings).DiscoverInstances(ctx, query)).Instances[0].InstanceId)
	execution := &sfn.StartSyncExecutionInput{StateMachineArn: &os.Args[1]}
	fmt.Println(*must(sfn.NewFromConfig(settings).StartSyncExecution(ctx, execution)).Output)

	// JavaScript's SDK connects to the host in the queue's URL by itself.
	toQueueHost := func(options *sqs.Options) {
		options.BaseEndpoint = aws.String("http://" + must(url.Parse(os.Args[2])).Host)
	}
	must(sqs.NewFromConfig(settings, toQueueHost).SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &os.Args[2], MessageBody: aws.String(text)}))

	var body io.Reader = strings.NewReader(text)
	if len(os.Args) > 3 {
		body = io.MultiReader(body)
	}
	objects := s3.NewFromConfig(settings)
	upload := &s3.PutObjectInput{Bucket: aws.String("files"), Key: aws.String("note"), Body: body, ContentLength: aws.Int64(int64(len(text)))}
	must(objects.PutObject(ctx, upload))
	fmt.Println(must(s3.NewPresignClient(objects).PresignGetObject(ctx, &s3.GetObjectInput{Bucket: upload.Bucket, Key: upload.Key})).URL)
}
