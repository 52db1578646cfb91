package authmethod

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"
)

const (
	roleARN = "arn:aws:iam::123456789012:role/web"
	userARN = "arn:aws:iam::123456789012:user/ann"
)

func TestAWSConfigurations(t *testing.T) {
	for _, c := range []struct {
		name   string
		config map[string]any
		err    string
	}{
		{"a role", map[string]any{"BoundIAMPrincipalARNs": []any{roleARN}, "ServerIDHeaderValue": "x", "MaxRetries": 3.0}, ""},
		{"nobody", nil, "BoundIAMPrincipalARNs is required and must have at least 1 entry"},
		{"any role", map[string]any{"BoundIAMPrincipalARNs": "arn:aws:iam::1:role/a/*", "EnableIAMEntityDetails": true, "IAMEntityTags": []any{"team"}}, ""},
		{"any role without details", map[string]any{"BoundIAMPrincipalARNs": "arn:aws:iam::1:*"}, "Must set EnableIAMEntityDetails=true to use wildcards in BoundIAMPrincipalARNs"},
		{"wildcard in the middle", map[string]any{"BoundIAMPrincipalARNs": "arn:aws:iam::*:role/a", "EnableIAMEntityDetails": true}, "Only one wildcard is allowed at the end of the bound IAM principal ARN"},
		{"a bucket", map[string]any{"BoundIAMPrincipalARNs": "arn:aws:s3:::b"}, `Invalid principal ARN: "arn:aws:s3:::b"`},
		{"tags without details", map[string]any{"BoundIAMPrincipalARNs": roleARN, "IAMEntityTags": "team"}, "Must set EnableIAMEntityDetails=true to use IAMEntityTags"},
		{"endpoint", map[string]any{"BoundIAMPrincipalARNs": roleARN, "STSEndpoint": "sts.example.com"}, `STSEndpoint is invalid: "sts.example.com" is not a URL`},
		{"file", map[string]any{"BoundIAMPrincipalARNs": roleARN, "IAMEndpoint": "file:///etc/hosts"}, `IAMEndpoint is invalid: "file:///etc/hosts" is not a URL`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := parse(TypeAWS, c.config)
			errorIs(t, err, c.err)
		})
	}
}

// TestAWSHosts checks which hosts count as those of AWS. Clients of AWS can have some of the others for themselves.
func TestAWSHosts(t *testing.T) {
	for host, service := range map[string]string{
		"sts.amazonaws.com": "sts", "sts.eu-central-1.amazonaws.com": "sts", "sts-fips.us-gov-west-1.amazonaws.com": "sts", "sts.cn-north-1.amazonaws.com.cn": "sts",
		"iam.amazonaws.com": "iam", "iam.us-gov.amazonaws.com": "iam", "iam-fips.amazonaws.com": "iam", "iam.cn-north-1.amazonaws.com.cn": "iam",
		"sts.s3.amazonaws.com": "", "sts.s3.eu-central-1.amazonaws.com": "", "sts.evil.s3.amazonaws.com": "", "sts.amazonaws.com.example.com": "", "sts.amazonaws.com:8080": "",
		"example.com": "", "stsXamazonaws.com": "", "127.0.0.1": "", "sts.eu-central-1.elb.amazonaws.com": "", "": "",
	} {
		for _, s := range []string{"sts", "iam"} {
			if isAWSHost(host, s) != (s == service) {
				t.Errorf("%q is a host of %s: %t", host, s, s != service)
			}
		}
	}
}

// signedRequest returns the parts of a request as clients send them.
func signedRequest(address, body string, more map[string]string) (method, url, headers, form string) {
	names := []string{"content-type", "host", "x-amz-date"}
	all := map[string][]string{"Content-Type": {"application/x-www-form-urlencoded"}, "X-Amz-Date": {"20260102T030405Z"}, "Accept": {"application/json"}}
	for name, value := range more {
		all[name] = []string{value}
		names = append(names, strings.ToLower(name))
	}
	all["Authorization"] = []string{"AWS4-HMAC-SHA256 Credential=A/20260102/us-east-1/sts/aws4_request, SignedHeaders=" + strings.Join(names, ";") + ", Signature=0"}
	text, _ := json.Marshal(all) //nolint:errchkjson // strings only
	return "POST", address, string(text), body
}

// bearer returns the token of a login.
func bearer(method, address, headers, body string) string {
	text, _ := json.Marshal(AWSToken{method, []byte(address), []byte(headers), []byte(body)}) //nolint:errchkjson // strings only
	return string(text)
}

// withEntity returns the headers that have a second request.
func withEntity(method, address, headers, body string) map[string]string {
	return map[string]string{AWSMethodHeader: method, AWSURLHeader: address, AWSHeadersHeader: headers, AWSBodyHeader: body}
}

const (
	askCaller = "Action=GetCallerIdentity&Version=2011-06-15"
	askRole   = "Action=GetRole&RoleName=web&Version=2010-05-08"
	sts, iam  = "https://sts.us-east-1.amazonaws.com/", "https://iam.amazonaws.com/"
)

// TestAWSLogin checks which requests a server sends for a client, and where.
func TestAWSLogin(t *testing.T) {
	plain := map[string]any{"BoundIAMPrincipalARNs": roleARN}
	with := func(more map[string]any) map[string]any {
		all := maps.Clone(plain)
		maps.Copy(all, more)
		return all
	}
	detailed := with(map[string]any{"EnableIAMEntityDetails": true})
	private := with(map[string]any{"STSEndpoint": "http://127.0.0.9:1/sts/"})
	for _, c := range []struct {
		name, token string
		config      map[string]any
		to, host    string // of the first request
		err         string
	}{
		{name: "plain", token: bearer(signedRequest(sts, askCaller, nil)), to: sts, host: "sts.us-east-1.amazonaws.com"},
		{name: "own endpoint", token: bearer(signedRequest(sts, askCaller, nil)), config: private, to: "http://127.0.0.9:1/sts/", host: "sts.us-east-1.amazonaws.com"},
		{name: "signed for the endpoint", token: bearer(signedRequest("http://127.0.0.9:1/", askCaller, nil)), config: private, to: "http://127.0.0.9:1/sts/", host: "127.0.0.9:1"},
		{name: "with the role", token: bearer(signedRequest(sts, askCaller, withEntity(signedRequest(iam, askRole, nil)))), config: detailed, to: sts, host: "sts.us-east-1.amazonaws.com"},
		{name: "another host", token: bearer(signedRequest("https://example.com/", askCaller, nil)), err: `invalid token: invalid STS hostname: "example.com"`},
		{name: "another host behind the endpoint", token: bearer(signedRequest("https://example.com/", askCaller, nil)), config: private, err: `invalid token: invalid STS hostname: "example.com"`},
		{name: "plain HTTP", token: bearer(signedRequest("http://sts.us-east-1.amazonaws.com", askCaller, nil)), to: sts, host: "sts.us-east-1.amazonaws.com"},
		{name: "a query", token: bearer(signedRequest(sts+"?Action=AssumeRole", askCaller, nil)), err: `invalid token: url is invalid: "https://sts.us-east-1.amazonaws.com/?Action=AssumeRole" has more than a host`},
		{name: "another action", token: bearer(signedRequest(sts, "Action=AssumeRole", nil)), err: "iam_request_body error: the action must be GetCallerIdentity"},
		{name: "two actions", token: bearer(signedRequest(sts, askCaller+"&Action=AssumeRole", nil)), err: `iam_request_body error: unexpected field "Action"`},
		{name: "more than an action", token: bearer(signedRequest(sts, askCaller+"&X=1", nil)), err: `iam_request_body error: unexpected field "X"`},
		{name: "a header of AWS", token: bearer(signedRequest(sts, askCaller, map[string]string{"X-Amz-Target": "x"})), err: "invalid token: invalid request header: x-amz-target"},
		{name: "an allowed header", token: bearer(signedRequest(sts, askCaller, map[string]string{"X-Amz-Target": "x"})), config: with(map[string]any{"AllowedSTSHeaderValues": "X-Amz-Target"}), to: sts, host: "sts.us-east-1.amazonaws.com"},
		{name: "not signed", token: bearer("POST", sts, "{}", askCaller), err: "invalid token: missing Authorization header"},
		{name: "GET", token: bearer("GET", sts, "{}", askCaller), err: "invalid token: iam_http_request_method must be POST"},
		{name: "no token", token: "x", err: "invalid token: invalid character 'x' looking for beginning of value"},
		{name: "a header twice", token: bearer("POST", sts, `{"A": ["x"], "a": ["y"]}`, askCaller), err: "invalid token: iam_request_headers: the header a appears twice"},
		{name: "server ID", token: bearer(signedRequest(sts, askCaller, map[string]string{AWSServerIDHeader: "prod"})), config: with(map[string]any{"ServerIDHeaderValue": "prod"}), to: sts, host: "sts.us-east-1.amazonaws.com"},
		{name: "other server ID", token: bearer(signedRequest(sts, askCaller, map[string]string{AWSServerIDHeader: "dev"})), config: with(map[string]any{"ServerIDHeaderValue": "prod"}), err: `invalid token: the signed header X-Consul-IAM-ServerID must be "prod", got "dev": pass the expected value to consul login with -aws-server-id-header-value`},
		{name: "without the role", token: bearer(signedRequest(sts, askCaller, nil)), config: detailed, err: "the token has no signed request for the role or the user, which this auth method needs: use -aws-include-entity (X-Consul-IAM-GetEntity-Headers: unexpected end of JSON input)"},
		{name: "the role of another host", token: bearer(signedRequest(sts, askCaller, withEntity(signedRequest("https://example.com", askRole, nil)))), config: detailed, err: `invalid token: X-Consul-IAM-GetEntity-URL: invalid IAM hostname: "example.com"`},
		{name: "no role", token: bearer(signedRequest(sts, askCaller, withEntity(signedRequest(iam, "Action=DeleteRole&RoleName=web", nil)))), config: detailed, err: "invalid token: X-Consul-IAM-GetEntity-Body: the request is not GetRole or GetUser"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.config == nil {
				c.config = plain
			}
			method, err := parse(TypeAWS, c.config)
			if err != nil {
				t.Fatal(err)
			}
			login, err := method.(*AWS).Login(c.token)
			errorIs(t, err, c.err)
			if err != nil {
				return
			}
			if r := login.Caller; r.URL != c.to || r.Host != c.host || r.Headers["accept"] != nil || r.Headers["content-type"] == nil || r.Headers["Authorization"] == nil {
				t.Errorf("the server sends %+v", r)
			}
			if login.Entity != nil && login.Entity.URL != iam {
				t.Errorf("the server sends %+v", login.Entity)
			}
		})
	}
}

func callerXML(arn, id string) []byte {
	return fmt.Appendf(nil, `<GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><GetCallerIdentityResult><Arn>%s</Arn><UserId>%s</UserId><Account>123456789012</Account></GetCallerIdentityResult></GetCallerIdentityResponse>`, arn, id)
}

// TestAWSIdentity checks who may log in, and what binding rules learn.
func TestAWSIdentity(t *testing.T) {
	const session = "arn:aws:sts::123456789012:assumed-role/web/i-0123"
	role := func(id string) []byte {
		return fmt.Appendf(nil, `<GetRoleResponse><GetRoleResult><Role><Path>/team/</Path><Arn>arn:aws:iam::123456789012:role/team/web</Arn><RoleName>web</RoleName><RoleId>%s</RoleId>`+
			`<Tags><member><Key>team</Key><Value>a</Value></member><member><Key>other</Key><Value>b</Value></member></Tags></Role></GetRoleResult></GetRoleResponse>`, id)
	}
	detailed := AWS{BoundIAMPrincipalARNs: list{"arn:aws:iam::123456789012:role/team/*"}, EnableIAMEntityDetails: true, IAMEntityTags: list{"team", "missing"}}
	for _, c := range []struct {
		name           string
		config         AWS
		caller, entity []byte
		want, err      string
	}{
		{"role", AWS{BoundIAMPrincipalARNs: list{roleARN}}, callerXML(session, "AROA:i-0123"), nil, "map[account_id:123456789012 entity_id:AROA entity_name:web]", ""},
		{"user", AWS{BoundIAMPrincipalARNs: list{roleARN, userARN}}, callerXML("arn:aws:iam::123456789012:user/path/ann", "AIDA"), nil, "map[account_id:123456789012 entity_id:AIDA entity_name:ann]", ""},
		{"another role", AWS{BoundIAMPrincipalARNs: list{userARN}}, callerXML(session, "AROA:x"), nil, "", "IAM principal " + roleARN + " is not trusted"},
		{"details", detailed, callerXML(session, "AROA:x"), role("AROA"), "map[account_id:123456789012 entity_id:AROA entity_name:web entity_path:/team/ entity_tags.team:a]", ""},
		{"details of another", detailed, callerXML(session, "AROA:x"), role("AROB"), "", "unique id mismatch in login token"},
		{"details without an ID", detailed, callerXML(session, ""), role(""), "", "unique id mismatch in login token"},
		{"wildcard without details", AWS{BoundIAMPrincipalARNs: list{"arn:aws:iam::123456789012:*"}}, callerXML(session, "A"), nil, "", "IAM principal " + roleARN + " is not trusted"},
		{"root", AWS{}, callerXML("arn:aws:iam::123456789012:root", "1"), nil, "", `unrecognized principal type: "root"`},
		{"another answer", AWS{}, []byte("<AssumeRoleResponse/>"), nil, "", "error parsing STS response: expected element type <GetCallerIdentityResponse> but have <AssumeRoleResponse>"},
		{"JSON", AWS{}, []byte(`{"GetCallerIdentityResponse": {}}`), nil, "", "error parsing STS response: EOF"},
		{"nobody", AWS{}, []byte("<GetCallerIdentityResponse/>"), nil, "", "received 0 identities in STS response but expected 1"},
		{"no role", detailed, callerXML(session, "AROA"), []byte("<GetUserResponse/>"), "", "received 0 identities in GetRole response but expected 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			login := &AWSLogin{kind: "Role"}
			if c.entity != nil {
				login.Entity = new(AWSRequest)
			}
			id, err := c.config.Identity(login, c.caller, c.entity)
			errorIs(t, err, c.err)
			if err == nil && fmt.Sprint(id.Variables) != c.want {
				t.Errorf("got %v, want %s", id.Variables, c.want)
			}
		})
	}
}
