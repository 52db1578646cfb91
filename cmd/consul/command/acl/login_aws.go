package acl

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cloud/aws"
)

// awsLoginFlags are the flags of `consul login` for auth methods of the type aws-iam.
type awsLoginFlags struct {
	auto, entity                       bool
	endpoint, region, serverID         string
	accessKey, secretKey, sessionToken string
}

func (f *awsLoginFlags) add(flags *flag.FlagSet) {
	flags.BoolVar(&f.auto, "aws-auto-bearer-token", false, "build the bearer token from AWS credentials, found in the same places as the AWS CLI uses")
	flags.BoolVar(&f.entity, "aws-include-entity", false, "include the IAM role's or user's path and tags, for an auth method with EnableIAMEntityDetails")
	flags.StringVar(&f.endpoint, "aws-sts-endpoint", "", "`URL` of the STS endpoint (default the region's endpoint)")
	flags.StringVar(&f.region, "aws-region", "", "STS `REGION` (default from the environment or the instance)")
	flags.StringVar(&f.serverID, "aws-server-id-header-value", "", "`VALUE` that matches the auth method's ServerIDHeaderValue")
	flags.StringVar(&f.accessKey, "aws-access-key-id", "", "AWS access key `ID`")
	flags.StringVar(&f.secretKey, "aws-secret-access-key", "", "AWS `SECRET` access key")
	flags.StringVar(&f.sessionToken, "aws-session-token", "", "AWS session `TOKEN`, for temporary credentials")
}

// check returns what is wrong with the flags. The texts begin as Consul's do.
func (f *awsLoginFlags) check(bearerFile string) error {
	switch {
	case !f.auto && *f != (awsLoginFlags{}):
		return errors.New("Missing '-aws-auto-bearer-token' flag: the other -aws- flags require it")
	case f.auto && bearerFile != "":
		return errors.New("Cannot use '-bearer-token-file' flag with '-aws-auto-bearer-token'")
	case f.accessKey == "" && f.secretKey+f.sessionToken != "":
		return errors.New("Missing '-aws-access-key-id' flag")
	case f.accessKey != "" && f.secretKey == "":
		return errors.New("Missing '-aws-secret-access-key' flag")
	}
	if u, err := url.Parse(f.endpoint); f.endpoint != "" && (err != nil || u.Host == "") {
		return fmt.Errorf("invalid -aws-sts-endpoint %q: use a URL, such as https://sts.us-east-1.amazonaws.com", f.endpoint)
	}
	return nil
}

// awsTimeout is how long it may take to find the credentials and to make the bearer token.
const awsTimeout = 30 * time.Second

func (f *awsLoginFlags) bearerToken() (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), awsTimeout)
	defer cancel()
	region, err := aws.Region(ctx, f.region, "set -aws-region")
	if err != nil {
		return "", err
	}
	keys, err := aws.Given(ctx, region, f.accessKey, f.secretKey, f.sessionToken)
	if err != nil {
		return "", err
	}
	login := aws.Login{Keys: keys, Region: region, STSEndpoint: f.endpoint, ServerID: f.serverID, WithEntity: f.entity}
	return login.BearerToken(ctx)
}
