package authmethod

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/actor-consul/consul/messages/lazyregexp"
	"github.com/actor-consul/consul/messages/secret"
)

// AWS is the configuration of an auth method that trusts users and roles of AWS. The names of its fields are Consul's.
//
// A client proves who it is by a request that it has signed, and that it could send to AWS itself: the server sends it, and AWS
// answers whose signature that is.
type AWS struct {
	BoundIAMPrincipalARNs  list // who may log in; with EnableIAMEntityDetails, the last character may be *
	EnableIAMEntityDetails bool // a second signed request asks for the path and the tags
	IAMEntityTags          list // the tags that binding rules may use
	ServerIDHeaderValue    string
	MaxRetries             int
	IAMEndpoint            string // where the requests go, instead of AWS
	STSEndpoint            string
	AllowedSTSHeaderValues list // more headers that begin with X-Amz-
}

// awsFields are what selectors look into.
type awsFields struct {
	EntityName *string           `bexpr:"entity_name"`
	EntityID   *string           `bexpr:"entity_id"`
	AccountID  *string           `bexpr:"account_id"`
	EntityPath *string           `bexpr:"entity_path"`
	EntityTags map[string]string `bexpr:"entity_tags"`
}

// maxRetries is the largest value of MaxRetries that has an effect: a login has little time.
const maxRetries = 10

func (c *AWS) check() error {
	if len(c.BoundIAMPrincipalARNs) == 0 {
		return errors.New("BoundIAMPrincipalARNs is required and must have at least 1 entry")
	}
	for _, text := range c.BoundIAMPrincipalARNs {
		switch n := strings.Count(text, "*"); {
		case n > 0 && !c.EnableIAMEntityDetails:
			return errors.New("Must set EnableIAMEntityDetails=true to use wildcards in BoundIAMPrincipalARNs")
		case n > 1 || n == 1 && !strings.HasSuffix(text, "*"):
			return errors.New("Only one wildcard is allowed at the end of the bound IAM principal ARN")
		}
		if parts := strings.Split(text, ":"); len(parts) < 6 || parts[0] != "arn" || parts[2] != "iam" && parts[2] != "sts" {
			return fmt.Errorf("Invalid principal ARN: %q", text)
		}
	}
	if len(c.IAMEntityTags) > 0 && !c.EnableIAMEntityDetails {
		return errors.New("Must set EnableIAMEntityDetails=true to use IAMEntityTags")
	}
	for _, e := range []struct{ name, text string }{{"STSEndpoint", c.STSEndpoint}, {"IAMEndpoint", c.IAMEndpoint}} {
		if u, err := url.Parse(e.text); e.text != "" && (err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "") {
			return fmt.Errorf("%s is invalid: %q is not a URL", e.name, secret.URL(e.text))
		}
	}
	c.MaxRetries = min(max(c.MaxRetries, 0), maxRetries)
	return nil
}

// Blank implements Method.
func (c *AWS) Blank() *Identity {
	blank := ""
	fields := awsFields{EntityName: &blank, EntityID: &blank, AccountID: &blank, EntityTags: map[string]string{}}
	id := &Identity{Variables: map[string]string{"entity_name": "", "entity_id": "", "account_id": ""}}
	if c.EnableIAMEntityDetails {
		fields.EntityPath, id.Variables["entity_path"] = &blank, ""
	}
	for _, tag := range c.IAMEntityTags {
		fields.EntityTags[tag], id.Variables["entity_tags."+tag] = "", ""
	}
	id.Fields = fields
	return id
}

// principal is a user or a role, as its ARN names it.
type principal struct{ partition, account, kind, name string }

// parsePrincipal reads the ARN of a caller. That of a role which somebody has assumed also has the name of the session.
func parsePrincipal(arn string) (p principal, err error) {
	parts := strings.Split(arn, ":")
	if len(parts) != 6 || parts[0] != "arn" || parts[1] == "" || parts[2] != "iam" && parts[2] != "sts" || parts[4] == "" {
		return p, fmt.Errorf("unrecognized arn: %q", arn)
	}
	names := strings.Split(parts[5], "/")
	p = principal{parts[1], parts[4], names[0], names[len(names)-1]}
	switch {
	case p.kind == "assumed-role" && len(names) > 2:
		p.kind, p.name = "role", names[1]
	case (p.kind == "user" || p.kind == "role") && len(names) > 1:
	default:
		return p, fmt.Errorf("unrecognized principal type: %q", parts[5])
	}
	if p.name == "" {
		return p, fmt.Errorf("unrecognized arn: %q is missing the resource name", arn)
	}
	return p, nil
}

// arn returns the ARN of a user or a role without its path.
func (p principal) arn() string {
	return fmt.Sprintf("arn:%s:iam::%s:%s/%s", p.partition, p.account, p.kind, p.name)
}

// trusts reports whether a user or a role may log in.
func (c *AWS) trusts(arn string) bool {
	return slices.ContainsFunc(c.BoundIAMPrincipalARNs, func(bound string) bool {
		begin, any := strings.CutSuffix(bound, "*")
		return bound == arn || any && c.EnableIAMEntityDetails && strings.HasPrefix(arn, begin)
	})
}

// awsHost matches the hosts of the services STS and IAM. It must match no host that a client of AWS can have for itself, such as
// that of a bucket.
var awsHost = lazyregexp.New(`^(sts|iam)(-fips)?(\.(us-gov|[a-z]{2}(-[a-z]+)+-[0-9]+))?\.amazonaws\.com(\.cn)?$`)

// isAWSHost reports whether a host belongs to a service, sts or iam.
func isAWSHost(host, service string) bool {
	found := awsHost().FindStringSubmatch(host)
	return found != nil && found[1] == service
}
