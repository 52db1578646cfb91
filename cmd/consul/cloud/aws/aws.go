// Package aws signs requests for the services of AWS, with the credentials and the region that AWS's own programs would use.
//
//	discover ──Given, Region, Request──▶ aws   looks for agents
//	login ──BearerToken──▶ aws                 proves who logs in
//	s3 ──LocalKeys──▶ aws                      stores snapshots
package aws

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go"

	"github.com/actor-consul/consul/cmd/consul/cloud/fetch"
)

// requestTimeout limits each of the SDK's requests. Its credential cache continues a request after the caller's context is cancelled.
const requestTimeout = 30 * time.Second

// client returns the SDK's HTTP client, without redirects. The SDK adds AWS_CA_BUNDLE and the metadata service's timeouts only to this
// type, which has no CheckRedirect, so the Proxy hook rejects them.
func client() *awshttp.BuildableClient {
	return awshttp.NewBuildableClient().WithTimeout(requestTimeout).WithTransportOptions(func(t *http.Transport) {
		t.DisableKeepAlives = true
		t.Proxy = func(req *http.Request) (*url.URL, error) {
			if req.Response != nil {
				return nil, errors.New("redirects are not followed, because they could expose credentials")
			}
			return http.ProxyFromEnvironment(req)
		}
	})
}

// withoutSecrets shortens the SDK's errors that can contain credentials: it quotes a process's invalid output, and AWS can repeat the
// signed request below the first line of its message.
func withoutSecrets(err error) error {
	runFailed := errors.As(err, new(*exec.ExitError)) || errors.As(err, new(*exec.Error)) || errors.As(err, new(*fs.PathError))
	if errors.As(err, new(*processcreds.ProviderError)) && !runFailed {
		return errors.New(`the output is not of the form {"Version": 1, "AccessKeyId": "…", "SecretAccessKey": "…"}`)
	}
	if failed, ok := errors.AsType[smithy.APIError](err); ok {
		return errors.New(strings.TrimPrefix(failed.ErrorCode()+": "+fetch.Reason([]byte(failed.ErrorMessage())), ": "))
	}
	return err
}

// Region returns the given region, else that of the environment, else that of this machine. advice says how to give one.
func Region(ctx context.Context, region, advice string) (string, error) {
	if region = cmp.Or(region, env("AWS_REGION", "AWS_DEFAULT_REGION")); region != "" {
		return region, nil
	}
	instance, err := imds.New(imds.Options{HTTPClient: client()}).GetRegion(ctx, nil)
	if err != nil {
		return "", fmt.Errorf("cannot determine this instance's region: %w; %s", err, advice)
	}
	return instance.Region, nil
}

// Request returns a signed request for an action of a service. headers are signed, too.
func Request(ctx context.Context, endpoint, service, region string, keys Credentials, action url.Values, headers map[string]string) (*http.Request, error) {
	body := action.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if req.URL.Path == "" {
		req.URL.Path = "/"
	}
	sum := sha256.Sum256([]byte(body))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")
	for name, value := range headers {
		req.Header.Set(name, value)
	}
	return req, v4.NewSigner().SignHTTP(ctx, keys, req, hex.EncodeToString(sum[:]), service, region, time.Now())
}

// Endpoint returns the address of a service in a region.
func Endpoint(service, region string) string {
	domain := "amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		domain += ".cn"
	}
	return "https://" + service + "." + region + "." + domain
}
