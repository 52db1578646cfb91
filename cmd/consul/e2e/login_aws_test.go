package e2e

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

const awsSecret = "wJalrXUtnFEMI"

// mockAWS answers like STS and IAM, for a role that has the path /team/ and the tag service = web. It checks signatures.
func mockAWS(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil || !signedByAWS(r, body) {
		w.Header().Set("Content-Type", "text/xml")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<ErrorResponse><Error><Code>SignatureDoesNotMatch</Code></Error></ErrorResponse>")
		return
	}
	w.Header().Set("Content-Type", "text/xml")
	if strings.Contains(string(body), "Action=GetRole&RoleName=web&") {
		fmt.Fprint(w, `<GetRoleResponse><GetRoleResult><Role><Path>/team/</Path><Arn>arn:aws:iam::123456789012:role/team/web</Arn><RoleId>AROA</RoleId>`+
			`<Tags><member><Key>service</Key><Value>web</Value></member></Tags></Role></GetRoleResult></GetRoleResponse>`)
		return
	}
	fmt.Fprint(w, `<GetCallerIdentityResponse><GetCallerIdentityResult><Arn>arn:aws:sts::123456789012:assumed-role/web/i-1</Arn>`+
		`<UserId>AROA:i-1</UserId><Account>123456789012</Account></GetCallerIdentityResult></GetCallerIdentityResponse>`)
}

var awsSignature = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=AKIA/(\d+)/([^/]+)/(sts|iam)/aws4_request, SignedHeaders=([^,]+), Signature=([0-9a-f]+)$`)

// signedByAWS checks the signature of a request, version 4.
func signedByAWS(r *http.Request, body []byte) bool {
	found := awsSignature.FindStringSubmatch(r.Header.Get("Authorization"))
	if found == nil {
		return false
	}
	date, region, service, names, signature := found[1], found[2], found[3], found[4], found[5]
	headers := ""
	for name := range strings.SplitSeq(names, ";") {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		headers += name + ":" + value + "\n"
	}
	hash := func(text string) string {
		sum := sha256.Sum256([]byte(text))
		return hex.EncodeToString(sum[:])
	}
	request := strings.Join([]string{r.Method, "/", "", headers, names, cmp.Or(r.Header.Get("X-Amz-Content-Sha256"), hash(string(body)))}, "\n")
	text := strings.Join([]string{"AWS4-HMAC-SHA256", r.Header.Get("X-Amz-Date"), date + "/" + region + "/" + service + "/aws4_request", hash(request)}, "\n")
	key := []byte("AWS4" + awsSecret)
	for _, part := range []string{date, region, service, "aws4_request", text} {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return hex.EncodeToString(key) == signature
}

// TestLoginWithAWS logs in as a role of AWS. The server has AWS check the signature, and gives the rights that a tag of the role
// names.
func TestLoginWithAWS(t *testing.T) {
	aws := httptest.NewServer(http.HandlerFunc(mockAWS))
	defer aws.Close()
	const management = "11111111-aaaa-4aaa-8aaa-111111111111"
	a := agenttest.StartServer(t, agenttest.Options{Args: agenttest.ACLs(management)})
	as := &api.WriteOptions{Token: management}
	method := &api.ACLAuthMethod{Name: "aws", Type: "aws-iam", Config: map[string]any{
		"BoundIAMPrincipalARNs": []string{"arn:aws:iam::123456789012:role/team/*"}, "EnableIAMEntityDetails": true, "IAMEntityTags": []string{"service"},
		"ServerIDHeaderValue": "test", "STSEndpoint": aws.URL, "IAMEndpoint": aws.URL,
	}}
	a.Await("create the auth method", func() bool {
		_, _, err := a.Client().ACL().AuthMethodCreate(method, as)
		return err == nil
	})
	rule := &api.ACLBindingRule{AuthMethod: "aws", BindType: "service", BindName: "${entity_tags.service}", Selector: `account_id == "123456789012" and entity_path == "/team/"`}
	if _, _, err := a.Client().ACL().BindingRuleCreate(rule, as); err != nil {
		t.Fatal(err)
	}
	sink := filepath.Join(t.TempDir(), "token")
	login := func(secret string, more ...string) (string, int) {
		_, stderr, status := a.Consul(append([]string{
			"login", "-type=aws-iam", "-method=aws", "-token-sink-file=" + sink, "-aws-auto-bearer-token", "-aws-region=eu-central-1", "-aws-sts-endpoint=" + aws.URL,
			"-aws-access-key-id=AKIA", "-aws-secret-access-key=" + secret, "-aws-server-id-header-value=test",
		}, more...)...)
		return stderr, status
	}
	if stderr, status := login(awsSecret, "-aws-include-entity"); status != 0 {
		t.Fatal(stderr)
	}
	secret, err := os.ReadFile(sink)
	if err != nil {
		t.Fatal(err)
	}
	token, _, err := a.Client().ACL().TokenReadSelf(&api.QueryOptions{Token: string(secret)})
	if err != nil || len(token.ServiceIdentities) != 1 || token.ServiceIdentities[0].ServiceName != "web" {
		t.Errorf("the token is %+v, %v", token, err)
	}
	if stderr, status := login(awsSecret); status != 1 || !strings.Contains(stderr, "use -aws-include-entity") {
		t.Errorf("without the role: %d, %s", status, stderr)
	}
	if stderr, status := login("wrong", "-aws-include-entity"); status != 1 || !strings.Contains(stderr, "SignatureDoesNotMatch") {
		t.Errorf("with a wrong key: %d, %s", status, stderr)
	}
}
