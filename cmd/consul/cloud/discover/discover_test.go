package discover

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// find asks the provider of one entry of retry_join.
func find(t *testing.T, entry string) ([]string, error) {
	t.Helper()
	agents := Agents([]string{entry})
	if len(agents.Addresses) != 0 || len(agents.Sources) != 1 {
		t.Fatalf("%s gives %+v", entry, agents)
	}
	return agents.Sources[0].Find(t.Context())
}

func TestAgents(t *testing.T) {
	agents := Agents([]string{"10.0.0.1", `provider=aws tag_key=a tag_value=b secret_access_key=hush access_key_id=id`, "[::1]:8301"})
	if !slices.Equal(agents.Addresses, []string{"10.0.0.1", "[::1]:8301"}) || len(agents.Sources) != 1 {
		t.Fatalf("%+v", agents)
	}
	if want := "provider=aws access_key_id=hidden secret_access_key=hidden tag_key=a tag_value=b"; agents.Sources[0].Name != want {
		t.Errorf("the source is shown as %s, not as %s", agents.Sources[0].Name, want)
	}
}

// ec2 answers DescribeInstances in two pages, to those who have signed their request.
func ec2(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	form, _ := url.ParseQuery(string(body))
	if auth := r.Header.Get("Authorization"); !strings.Contains(auth, "Credential=id/") || !strings.Contains(auth, "/eu-west-1/ec2/aws4_request") {
		http.Error(w, "<Response><Errors><Error><Code>AuthFailure</Code></Error></Errors></Response>", http.StatusUnauthorized)
		return
	}
	if form.Get("Action") != "DescribeInstances" || form.Get("Filter.1.Name") != "tag:role" || form.Get("Filter.1.Value.1") != "consul" || form.Get("Filter.2.Value.1") != "running" {
		http.Error(w, "unexpected query "+string(body), http.StatusBadRequest)
		return
	}
	instance := func(n int) string {
		return fmt.Sprintf(`<item><instancesSet><item><privateIpAddress>10.0.0.%d</privateIpAddress><ipAddress>203.0.113.%d</ipAddress>
			<networkInterfaceSet><item><ipv6AddressesSet><item><ipv6Address>2001:db8::%d</ipv6Address></item></ipv6AddressesSet></item></networkInterfaceSet></item></instancesSet></item>`, n, n, n)
	}
	if form.Get("NextToken") == "" {
		fmt.Fprintf(w, `<DescribeInstancesResponse><reservationSet>%s%s</reservationSet><nextToken>more</nextToken></DescribeInstancesResponse>`, instance(1), instance(2))
		return
	}
	fmt.Fprintf(w, `<DescribeInstancesResponse><reservationSet>%s</reservationSet></DescribeInstancesResponse>`, instance(3))
}

func TestInstances(t *testing.T) {
	server := allow(t, httptest.NewServer(http.HandlerFunc(ec2)))
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	const keys = " access_key_id=id secret_access_key=secret"
	for name, c := range map[string]struct {
		args string
		want []string
		err  string
	}{
		"private":    {"region=eu-west-1" + keys, []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, ""},
		"public":     {"region=eu-west-1 addr_type=public_v4" + keys, []string{"203.0.113.1", "203.0.113.2", "203.0.113.3"}, ""},
		"ipv6":       {"region=eu-west-1 addr_type=public_v6" + keys, []string{"2001:db8::1", "2001:db8::2", "2001:db8::3"}, ""},
		"wrong_keys": {"region=eu-west-1 access_key_id=x secret_access_key=y", nil, "AuthFailure"},
		"no_region":  {"access_key_id=id secret_access_key=secret", nil, "set region in the query"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := find(t, "provider=aws tag_key=role tag_value=consul endpoint="+server.URL+" "+c.args)
			if !slices.Equal(got, c.want) || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("%v, %v; want %v and an error with %q", got, err, c.want, c.err)
			}
		})
	}
}

// TestRoleOfMachine takes the region and the keys from the service that tells an instance about itself.
func TestRoleOfMachine(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /latest/api/token", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		fmt.Fprint(w, "session")
	})
	mux.HandleFunc("GET /latest/dynamic/instance-identity/document", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-aws-ec2-metadata-token") != "session" {
			http.Error(w, "no token", http.StatusUnauthorized)
			return
		}
		fmt.Fprint(w, `{"region":"eu-west-1"}`)
	})
	mux.HandleFunc("GET /latest/meta-data/iam/security-credentials/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "agent") })
	mux.HandleFunc("GET /latest/meta-data/iam/security-credentials/agent", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"Code":"Success","AccessKeyId":"id","SecretAccessKey":"secret","Token":"t","Expiration":"2099-01-01T00:00:00Z"}`)
	})
	mux.HandleFunc("POST /", ec2)
	server := allow(t, httptest.NewServer(mux))
	for _, name := range []string{"AWS_REGION", "AWS_DEFAULT_REGION", "AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY"} {
		t.Setenv(name, "")
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", server.URL)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "")
	got, err := find(t, "provider=aws tag_key=role tag_value=consul endpoint="+server.URL)
	if len(got) != 3 || err != nil {
		t.Errorf("%v, %v", got, err)
	}
}

const pods = `{"kind":"PodList","metadata":{},"items":[
	{"metadata":{"name":"a"},"status":{"phase":"Running","podIP":"10.1.0.1","hostIP":"10.0.0.1","conditions":[{"type":"Ready","status":"True"}]}},
	{"metadata":{"name":"not-ready"},"status":{"phase":"Running","podIP":"10.1.0.2","conditions":[{"type":"Ready","status":"False"}]}},
	{"metadata":{"name":"pending"},"status":{"phase":"Pending"}},
	{"metadata":{"name":"named","annotations":{"consul.hashicorp.com/auto-join-port":"gossip"}},
	 "spec":{"containers":[{"ports":[{"name":"http","containerPort":8500},{"name":"gossip","containerPort":9301,"hostPort":19301}]}]},"status":{"phase":"Running","podIP":"fd00::3","hostIP":"10.0.0.3"}},
	{"metadata":{"name":"number","annotations":{"consul.hashicorp.com/auto-join-port":"9302"}},"status":{"phase":"Running","podIP":"10.1.0.4","hostIP":"10.0.0.4"}}]}`

func TestPods(t *testing.T) {
	asked := make(chan *http.Request, 1)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r
		if r.Header.Get("Authorization") != "Bearer good" {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"kind":"Status","message":"pods is forbidden"}`)
			return
		}
		fmt.Fprint(w, pods)
	}))
	defer server.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	dir := t.TempDir()
	config := func(name, user string) string {
		path := filepath.Join(dir, name)
		text := fmt.Sprintf("current-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\nclusters: [{name: k, cluster: {server: %q, certificate-authority-data: %s}}]\nusers: [{name: u, user: %s}]\n",
			server.URL, base64.StdEncoding.EncodeToString(authority), user)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	if err := os.WriteFile(filepath.Join(dir, "token"), []byte("good\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	all := []string{"10.1.0.1", "[fd00::3]:9301", "10.1.0.4:9302"}
	for name, c := range map[string]struct {
		path, args string
		want       []string
		err        string
	}{
		"token":   {config("a", "{token: good}"), `label_selector="app=consul,component in (server)" namespace=mesh`, all, ""},
		"file":    {config("b", "{tokenFile: token}"), "", all, ""},
		"program": {config("c", `{exec: {command: echo, args: ['{"status":{"token":"good"}}']}}`), "", all, ""},
		"on_host": {config("d", "{token: good}"), "host_network=true", []string{"10.0.0.1", "10.0.0.3:19301", "10.0.0.4:9302"}, ""},
		"refused": {config("e", "{token: bad}"), "", nil, "403 Forbidden: pods is forbidden"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := find(t, `provider=k8s kubeconfig="`+c.path+`" `+c.args)
			if !slices.Equal(got, c.want) || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("%v, %v; want %v and an error with %q", got, err, c.want, c.err)
			}
			if r := <-asked; name == "token" && (r.URL.Path != "/api/v1/namespaces/mesh/pods" || r.URL.Query().Get("labelSelector") != "app=consul,component in (server)") {
				t.Errorf("asked for %s", r.URL)
			}
		})
	}
	if _, err := find(t, "provider=k8s kubeconfig="+dir+"/none"); err == nil || !strings.Contains(err.Error(), "the kubeconfig cannot be read") {
		t.Errorf("without the file: %v", err)
	}
}
