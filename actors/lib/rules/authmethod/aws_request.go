package authmethod

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
)

// The headers in which clients send what is not for AWS. The names are Consul's.
const (
	AWSServerIDHeader = "X-Consul-IAM-ServerID"
	AWSMethodHeader   = "X-Consul-IAM-GetEntity-Method"
	AWSURLHeader      = "X-Consul-IAM-GetEntity-URL"
	AWSHeadersHeader  = "X-Consul-IAM-GetEntity-Headers"
	AWSBodyHeader     = "X-Consul-IAM-GetEntity-Body"
)

// AWSToken is the bearer token of a login: a signed request in JSON. All but the method is in base64.
type AWSToken struct {
	Method  string `json:"iam_http_request_method"`
	URL     []byte `json:"iam_request_url"`
	Headers []byte `json:"iam_request_headers"` // JSON: lists by name
	Body    []byte `json:"iam_request_body"`
}

// AWSRequest is a signed request that a server sends for a client. It is a POST.
type AWSRequest struct {
	URL     string // AWS, or the endpoint of the configuration
	Host    string // the header Host, which is signed
	Headers map[string][]string
	Body    string
}

// AWSLogin has the requests of a login.
type AWSLogin struct {
	Caller *AWSRequest // asks STS who has signed it
	Entity *AWSRequest // asks IAM for a user or a role; nil without EnableIAMEntityDetails
	kind   string      // of the entity: User or Role
}

// Login reads a bearer token. The requests ask for nothing but an identity, and go nowhere else than to AWS or to the endpoints
// of the configuration.
func (c *AWS) Login(token string) (*AWSLogin, error) {
	var t AWSToken
	if err := json.Unmarshal([]byte(token), &t); err != nil {
		return nil, fmt.Errorf("invalid token: %w", err)
	}
	all, err := readHeaders(t.Headers)
	if err != nil {
		return nil, fmt.Errorf("invalid token: iam_request_headers: %w", err)
	}
	login := new(AWSLogin)
	login.Caller, err = c.request("sts", c.STSEndpoint, t.Method, string(t.URL), string(t.Body), all)
	if err != nil {
		return nil, fmt.Errorf("invalid token: %w", err)
	}
	if _, err = readAction(login.Caller.Body, "GetCallerIdentity", ""); err != nil || !c.EnableIAMEntityDetails {
		return login, err
	}
	inner, err := readHeaders([]byte(all.get(AWSHeadersHeader)))
	if err != nil {
		return nil, fmt.Errorf("the token has no signed request for the role or the user, which this auth method needs: use -aws-include-entity (%s: %w)", AWSHeadersHeader, err)
	}
	login.Entity, err = c.request("iam", c.IAMEndpoint, all.get(AWSMethodHeader), all.get(AWSURLHeader), all.get(AWSBodyHeader), inner)
	if err != nil {
		return nil, fmt.Errorf("invalid token: %s: %w", AWSURLHeader, err)
	}
	for _, kind := range []string{"Role", "User"} {
		if ok, _ := readAction(login.Entity.Body, "Get"+kind, kind+"Name"); ok {
			login.kind = kind
			return login, nil
		}
	}
	return nil, fmt.Errorf("invalid token: %s: the request is not GetRole or GetUser", AWSBodyHeader)
}

// awsHeaders are headers by their names in lower case.
type awsHeaders map[string][]string

func (h awsHeaders) get(name string) string { return strings.Join(h[strings.ToLower(name)], ",") }

func readHeaders(text []byte) (awsHeaders, error) {
	var raw map[string][]string
	if err := json.Unmarshal(text, &raw); err != nil {
		return nil, err
	}
	all := awsHeaders{}
	for name, values := range raw {
		name = strings.ToLower(name)
		if all[name] != nil {
			return nil, fmt.Errorf("the header %s appears twice", name)
		}
		all[name] = values
	}
	return all, nil
}

// signedHeaders finds the names of the headers that a signature covers.
var signedHeaders = lazyregexp.New(`^AWS4-HMAC-SHA256 .*\bSignedHeaders=([^, ]+)`)

// amzHeaders are the headers for AWS that clients may send.
var amzHeaders = []string{"x-amz-algorithm", "x-amz-content-sha256", "x-amz-credential", "x-amz-date", "x-amz-security-token", "x-amz-signature", "x-amz-signedheaders"}

// request checks a signed request for a service. Of its headers, only those go on that the signature covers. So nobody on the way
// has added one, such as one that makes AWS answer in another format.
func (c *AWS) request(service, endpoint, method, address, body string, headers awsHeaders) (*AWSRequest, error) {
	if method != "POST" {
		return nil, errors.New("iam_http_request_method must be POST")
	}
	to, err := url.Parse(address)
	switch {
	case err != nil || to.Host == "":
		return nil, fmt.Errorf("url is invalid: %q", address)
	case to.Path != "" && to.Path != "/" || to.RawQuery != "" || to.User != nil:
		return nil, fmt.Errorf("url is invalid: %q has more than a host", address)
	}
	target := "https://" + to.Host + "/"
	if endpoint != "" {
		target = strings.TrimSuffix(endpoint, "/") + "/"
	}
	own, err := url.Parse(target)
	if err != nil || !isAWSHost(to.Host, service) && (endpoint == "" || to.Host != own.Host) {
		return nil, fmt.Errorf("invalid %s hostname: %q", strings.ToUpper(service), to.Host)
	}
	found := signedHeaders().FindStringSubmatch(headers.get("Authorization"))
	if found == nil {
		return nil, errors.New("missing Authorization header")
	}
	signed := strings.Split(found[1], ";")
	for name := range headers {
		if strings.HasPrefix(name, "x-amz-") && !slices.Contains(amzHeaders, name) &&
			!slices.ContainsFunc(c.AllowedSTSHeaderValues, func(allowed string) bool { return strings.EqualFold(allowed, name) }) {
			return nil, fmt.Errorf("invalid request header: %s", name)
		}
	}
	if id := headers.get(AWSServerIDHeader); c.ServerIDHeaderValue != "" && (id != c.ServerIDHeaderValue || !slices.Contains(signed, strings.ToLower(AWSServerIDHeader))) {
		return nil, fmt.Errorf("the signed header %s must be %q, got %q: pass the expected value to consul login with -aws-server-id-header-value", AWSServerIDHeader, c.ServerIDHeaderValue, id)
	}
	r := &AWSRequest{URL: target, Host: to.Host, Headers: map[string][]string{"Authorization": headers["authorization"]}, Body: body}
	for _, name := range signed {
		if values := headers[name]; values != nil && name != "host" && name != "content-length" {
			r.Headers[name] = values
		}
	}
	return r, nil
}

// readAction checks that the body of a request has an action, its version, and nothing else but the parameter.
func readAction(body, action, parameter string) (bool, error) {
	form, err := url.ParseQuery(body)
	if err != nil {
		return false, fmt.Errorf("iam_request_body error: %w", err)
	}
	for name, values := range form {
		if len(values) != 1 || name != "Version" && name != "Action" && name != parameter {
			return false, fmt.Errorf("iam_request_body error: unexpected field %q", name)
		}
	}
	if form.Get("Action") != action || parameter != "" && form.Get(parameter) == "" {
		return false, fmt.Errorf("iam_request_body error: the action must be %s", action)
	}
	return true, nil
}
