package aws

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// The headers of a bearer token that are for the servers of Consul. The names are Consul's.
const (
	serverIDHeader = "X-Consul-IAM-ServerID"
	methodHeader   = "X-Consul-IAM-GetEntity-Method"
	urlHeader      = "X-Consul-IAM-GetEntity-URL"
	headersHeader  = "X-Consul-IAM-GetEntity-Headers"
	bodyHeader     = "X-Consul-IAM-GetEntity-Body"
)

// The versions of the APIs of STS and IAM.
const (
	stsVersion = "2011-06-15"
	iamVersion = "2010-05-08"
)

// Login says how to prove to an auth method of the type aws-iam who this is.
type Login struct {
	Keys        Credentials
	Region      string
	STSEndpoint string // empty: that of the region
	ServerID    string // ServerIDHeaderValue of the auth method
	WithEntity  bool   // also prove the path and the tags of the user or the role
}

// BearerToken returns a signed request that asks AWS who has signed it, as JSON. With the entity, it first asks AWS that itself.
func (l *Login) BearerToken(ctx context.Context) (string, error) {
	headers := map[string]string{}
	if l.WithEntity {
		entity, err := l.entityRequest(ctx)
		if err != nil {
			return "", err
		}
		text, err := json.Marshal(entity.Header)
		if err != nil {
			return "", err
		}
		body, err := io.ReadAll(entity.Body)
		if err != nil {
			return "", err
		}
		headers = map[string]string{methodHeader: entity.Method, urlHeader: entity.URL.String(), headersHeader: string(text), bodyHeader: string(body)}
	}
	req, err := l.request(ctx, l.endpoint(), "sts", l.Region, url.Values{"Action": {"GetCallerIdentity"}, "Version": {stsVersion}}, headers)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(req.Header)
	if err != nil {
		return "", err
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return "", err
	}
	token, err := json.Marshal(map[string]any{
		"iam_http_request_method": req.Method, "iam_request_url": []byte(req.URL.String()), "iam_request_headers": text, "iam_request_body": body,
	})
	return string(token), err
}

// endpoint returns the address of STS.
func (l *Login) endpoint() string { return cmp.Or(l.STSEndpoint, Endpoint("sts", l.Region)) }

func (l *Login) request(ctx context.Context, endpoint, service, region string, action url.Values, headers map[string]string) (*http.Request, error) {
	if l.ServerID != "" {
		headers[serverIDHeader] = l.ServerID
	}
	return Request(ctx, endpoint, service, region, l.Keys, action, headers)
}

// entityRequest returns the request for the user or the role that the keys belong to.
func (l *Login) entityRequest(ctx context.Context) (*http.Request, error) {
	caller, err := sts.New(sts.Options{
		Region: l.Region, BaseEndpoint: new(l.endpoint()), Credentials: credentials.StaticCredentialsProvider{Value: l.Keys}, HTTPClient: client(),
	}).GetCallerIdentity(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot get the caller identity from AWS: %w", withoutSecrets(err))
	}
	arn := sdk.ToString(caller.Arn)
	parts := strings.Split(arn[strings.LastIndexByte(arn, ':')+1:], "/")
	if len(parts) < 2 {
		return nil, fmt.Errorf("the credentials belong to %q, which is neither a role nor a user", arn)
	}
	action := url.Values{"Version": {iamVersion}}
	switch parts[0] {
	case "assumed-role":
		action["Action"], action["RoleName"] = []string{"GetRole"}, parts[1:2]
	case "user":
		action["Action"], action["UserName"] = []string{"GetUser"}, parts[len(parts)-1:]
	default:
		return nil, errors.New("the credentials belong to a " + parts[0] + ", which is neither a role nor a user")
	}
	endpoint, region := iamOf(l.Region)
	return l.request(ctx, endpoint, "iam", region, action, map[string]string{})
}

// iamOf returns the address of IAM for the accounts of a region, and the region that its requests are signed for.
func iamOf(region string) (endpoint, signedFor string) {
	switch {
	case strings.HasPrefix(region, "cn-"):
		return Endpoint("iam", "cn-north-1"), "cn-north-1"
	case strings.HasPrefix(region, "us-gov-"):
		return "https://iam.us-gov.amazonaws.com", "us-gov-west-1"
	default:
		return "https://iam.amazonaws.com", "us-east-1"
	}
}
