package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestParseCloudQuery(t *testing.T) {
	for entry, want := range map[string]map[string]string{
		"10.0.0.1":                                       nil,
		"[fe80::1]:8301":                                 nil,
		"consul.example":                                 nil,
		`{{ GetInterfaceIP "eth0" }}`:                    nil,
		"provider=aws tag_key=k":                         {"provider": "aws", "tag_key": "k"},
		`provider="k8s" namespace="a"`:                   {"provider": "k8s", "namespace": "a"},
		"provider=gce\n  tag_value=a\n":                  {"provider": "gce", "tag_value": "a"},
		`"provider"="k8s"`:                               {"provider": "k8s"},
		`  namespace = a  provider=k8s`:                  {"provider": "k8s", "namespace": "a"},
		`provider=k8s label_selector="app = \"consul\""`: {"provider": "k8s", "label_selector": `app = "consul"`},
		`provider=k8s label_selector=app=consul,x=y`:     {"provider": "k8s", "label_selector": "app=consul,x=y"},
	} {
		got, err := ParseCloudQuery(entry)
		if err != nil || (got == nil) != (want == nil) {
			t.Errorf("%s: %v, %v", entry, got, err)
			continue
		}
		if provider := want["provider"]; got != nil {
			if delete(want, "provider"); got.Provider != provider || !maps.Equal(got.Arguments, want) {
				t.Errorf("%s is read as %s with %q", entry, got.Provider, got.Arguments)
			}
		}
	}
}

func TestJoinByProvider(t *testing.T) {
	for name, c := range map[string]struct {
		entries       []string
		err, warnings string
	}{
		"aws":                 {entries: []string{"provider=aws tag_key=role tag_value=consul"}},
		"k8s":                 {entries: []string{`provider=k8s label_selector="app=consul"`}},
		"unknown_alone":       {entries: []string{"provider=linode tag_value=x"}, err: "retry_join[0] uses the unsupported provider linode (supported: aws, azure, gce, k8s), and there is no other address to join"},
		"unknown_with_others": {entries: []string{"provider=linode tag_value=x", "10.0.0.1"}, warnings: "retry_join[0] uses the unsupported provider linode (supported: aws, azure, gce, k8s); the entry is skipped"},
		"no_provider":         {entries: []string{"tag_key=hush"}, err: "retry_join[0] looks like a cloud auto-join string, but has no provider"},
		"open_quote":          {entries: []string{`provider=aws secret_access_key="hush`}, err: "an unterminated double quote or escape sequence in the value of secret_access_key"},
		"twice":               {entries: []string{"provider=k8s namespace=hush namespace=hush"}, err: "has namespace twice"},
		"no_tag":              {entries: []string{"provider=aws region=hush"}, err: "with provider=aws needs tag_key and tag_value"},
		"half_a_key":          {entries: []string{"provider=aws tag_key=a tag_value=b access_key_id=hush"}, err: "only one of access_key_id and secret_access_key"},
		"gce":                 {entries: []string{"provider=gce project_name=p zone_pattern=us-.* tag_value=a credentials_file=/k"}},
		"gce_label":           {entries: []string{"provider=gce label_key=a label_value=b"}},
		"gce_no_filter":       {entries: []string{"provider=gce project_name=p"}, err: "needs tag_value, or label_key and label_value"},
		"gce_half_a_label":    {entries: []string{"provider=gce tag_value=a label_value=b"}, err: "only one of label_key and label_value"},
		"gce_zones":           {entries: []string{"provider=gce tag_value=a zone_pattern=*"}, err: "invalid zone_pattern"},
		"gce_inline_key":      {entries: []string{`provider=gce tag_value=a credentials_file={"private_key":"hush"}`}, err: "has JSON in"},
		"azure":               {entries: []string{"provider=azure tag_name=a tag_value=b tenant_id=t client_id=c secret_access_key=hush="}},
		"azure_scale_set":     {entries: []string{"provider=azure subscription_id=s resource_group=g vm_scale_set=v msft_telemetry_opt_in=false"}},
		"azure_both":          {entries: []string{"provider=azure tag_name=a tag_value=b resource_group=g"}, err: "needs either tag_name"},
		"azure_half_a_tag":    {entries: []string{"provider=azure tag_name=a secret_access_key=hush"}, err: "needs either tag_name"},
		"empty_value":         {entries: []string{"provider=azure client_id= secret_access_key=hush"}, err: "inside the value of client_id"},
		"misspelt":            {entries: []string{"provider=k8s labels=hush"}, warnings: "retry_join[0]: provider=k8s has no argument labels"},
	} {
		t.Run(name, func(t *testing.T) {
			var args []string
			for _, entry := range c.entries {
				args = append(args, "-retry-join", entry)
			}
			var shown string
			if c.err != "" {
				shown = loadError(t, client(args...)...)
			} else {
				shown = strings.Join(warningsOf(t, client(args...)...), "\n")
			}
			if !strings.Contains(shown, c.err+c.warnings) || (c.err+c.warnings == "") != (shown == "") || strings.Contains(shown, "hush") {
				t.Errorf("%q; want %q", shown, c.err+c.warnings)
			}
		})
	}
	if got := loadError(t, client("-join", "provider=k8s")...); !strings.Contains(got, "start_join[0] uses cloud auto-join, which only retry_join supports") {
		t.Errorf("-join: %s", got)
	}
}

// TestUnusableJoinEntryIsSkipped puts each kind of unusable entry beside a working address, in each key that takes queries.
func TestUnusableJoinEntryIsSkipped(t *testing.T) {
	for key, c := range map[string]struct {
		hcl  string
		used func(*Runtime) []string
	}{
		"retry_join":     {`retry_join = %s`, func(r *Runtime) []string { return r.RetryJoin }},
		"retry_join_wan": {`server = true, retry_join_wan = %s`, func(r *Runtime) []string { return r.RetryJoinWAN }},
		"primary_gateways": {
			`server = true, primary_datacenter = "other", primary_gateways = %s`, func(r *Runtime) []string { return r.PrimaryGateways },
		},
		"auto_config.server_addresses": {
			`tls { defaults { verify_outgoing = true } }, auto_config { enabled = true, intro_token = "t", server_addresses = %s }`,
			func(r *Runtime) []string { return r.AutoConfig.ServerAddresses },
		},
	} {
		for _, entry := range []string{
			"provider=gce project_name=hush", "provider=gce tag_value=a zone_pattern=*", "provider=azure tag_name=a secret_access_key=hush",
			"provider=azure client_id= secret_access_key=hush", "provider=aws region=hush", "provider=k8s host_network=hush",
			"provider=linode api_token=hush", "tag_key=hush", " ", "{{ GetNothing }}",
		} {
			t.Run(key+"/"+entry, func(t *testing.T) {
				args := client("-hcl", fmt.Sprintf(c.hcl, fmt.Sprintf(`[%q, "10.0.0.1"]`, entry)))
				warnings := strings.Join(warningsOf(t, args...), "\n")
				if !strings.Contains(warnings, key+"[0] ") || !strings.Contains(warnings, "the entry is skipped") || strings.Contains(warnings, "hush") {
					t.Errorf("warnings: %q", warnings)
				}
				if got := c.used(load(t, args...)); !slices.Equal(got, []string{"10.0.0.1"}) {
					t.Errorf("the agent joins %q", got)
				}
			})
		}
	}
}

func TestAutoConfigChecksProviders(t *testing.T) {
	for entry, want := range map[string]string{
		"provider=linode": "uses the unsupported provider linode",
		"provider=gce":    "with provider=gce needs tag_value",
		"provider=azure secret_access_key=hush stray": "looks like a cloud auto-join string",
	} {
		got := loadError(t, client("-hcl", `auto_config { enabled = true, server_addresses = ["`+entry+`"] }`)...)
		if !strings.Contains(got, "auto_config.server_addresses[0] "+want) || strings.Contains(got, "hush") {
			t.Errorf("%s: %s", entry, got)
		}
	}
}

func TestAzureSecretIsHidden(t *testing.T) {
	got := ShownJoins([]string{`provider=azure client_id=c secret_access_key="hush=" client_secret=hush`})[0]
	if want := "provider=azure client_id=c client_secret=hidden secret_access_key=hidden"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
