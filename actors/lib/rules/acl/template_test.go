package acl_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/actors/lib/rules/acl"
)

func TestTemplates(t *testing.T) {
	var ids []string
	for _, tpl := range acl.Templates() {
		ids = append(ids, tpl.ID)
		rules := tpl.Rules(&acl.Variables{Name: "api"})
		if _, err := acl.Parse(rules); err != nil || strings.Contains(rules, "{{") {
			t.Errorf("%s: %v in %s", tpl.Name, err, rules)
		}
		if needs := strings.Contains(tpl.Text, "{{.Name}}"); needs != (tpl.Schema != "") || needs && !json.Valid([]byte(tpl.Schema)) {
			t.Errorf("%s has the schema %q", tpl.Name, tpl.Schema)
		}
		if byName, ok := acl.TemplateByName(tpl.Name); !ok || byName != tpl {
			t.Errorf("%s is not found by its name", tpl.Name)
		}
		if byID, ok := acl.TemplateByID(tpl.ID); !ok || byID != tpl {
			t.Errorf("%s is not found by its ID", tpl.Name)
		}
		if !strings.HasPrefix(tpl.Description, "Gives the token or role permissions ") {
			t.Errorf("%s: %s", tpl.Name, tpl.Description)
		}
	}
	if slices.Sort(ids); len(slices.Compact(ids)) != 7 || ids[0] != "00000000-0000-0000-0000-000000000003" {
		t.Errorf("IDs: %v", ids)
	}
}

// TestTemplateVariables checks the errors, and that a name cannot add rules of its own.
func TestTemplateVariables(t *testing.T) {
	const invalid = `has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed`
	hostile := `a" {} acl="write`
	for _, tt := range []struct {
		template  string
		variables *acl.Variables
		want      string
	}{
		{"builtin/service", &acl.Variables{Name: "api"}, ""},
		{"builtin/service", nil, "1 error occurred:\n\t* Invalid type. Expected: object, given: null\n\n"},
		{"builtin/service", &acl.Variables{}, `service identity "" ` + invalid},
		{"builtin/service", &acl.Variables{Name: hostile}, `service identity "a\" {} acl=\"write" ` + invalid},
		{"builtin/dns", nil, ""},
		{"builtin/dns", &acl.Variables{Name: hostile}, ""},
	} {
		tpl, _ := acl.TemplateByName(tt.template)
		err := tpl.Validate(tt.variables)
		if got := message(err); got != tt.want {
			t.Errorf("%s with %v: %q, want %q", tt.template, tt.variables, got, tt.want)
		}
		if err != nil && tpl.Rules(tt.variables) != "" {
			t.Errorf("%s with %v has rules", tt.template, tt.variables)
		}
	}
	if acl.NodeIdentityRules("Web-1.example.com") == "" {
		t.Error("a host name gets no rules")
	}
	if acl.ServiceIdentityRules(hostile) != "" || acl.NodeIdentityRules(hostile) != "" || acl.NodeIdentityRules("") != "" {
		t.Error("an invalid name has rules")
	}
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestNames(t *testing.T) {
	long := strings.Repeat("x", 128)
	for _, tt := range []struct {
		what string
		got  error
		want string
	}{
		{"policy", acl.CheckPolicyName("team/web"), ""},
		{"policy", acl.CheckPolicyName("under_score-9"), ""},
		{"policy", acl.CheckPolicyName(long), ""},
		{"policy", acl.CheckPolicyName(""), "Invalid Policy: no Name is set"},
		{"policy", acl.CheckPolicyName(long + "x"), "Invalid Policy: invalid Name. Length must be greater than 0 and less than 128"},
		{"policy", acl.CheckPolicyName("/slash"), "Invalid Policy: invalid Name. Names cannot be prefixed with '/' or 'builtin/'"},
		{"policy", acl.CheckPolicyName("builtin/mine"), "Invalid Policy: invalid Name. Names cannot be prefixed with '/' or 'builtin/'"},
		{"policy", acl.CheckPolicyName("a/b/c"), "Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed"},
		{"policy", acl.CheckPolicyName("ünder"), "Invalid Policy: invalid Name. Only alphanumeric characters, a single '/', '-' and '_' are allowed"},
		{"role", acl.CheckRoleName(long + long), ""},
		{"role", acl.CheckRoleName(""), "Invalid Role: no Name is set"},
		{"role", acl.CheckRoleName("a/b"), "Invalid Role: invalid Name. Only alphanumeric characters, '-' and '_' are allowed"},
		{"auth method", acl.CheckAuthMethodName("two words"), "Invalid Auth Method: invalid Name. Only alphanumeric characters, '-' and '_' are allowed"},
		{"auth method", acl.CheckAuthMethodName(""), "Invalid Auth Method: no Name is set"},
		{"service identity", acl.CheckServiceIdentity("web-1", "role"), ""},
		{"service identity", acl.CheckServiceIdentity("", "role"), "Service identity is missing the service name field on this role"},
		{"service identity", acl.CheckServiceIdentity("Web", "token"), `Service identity "Web" has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed`},
		{"service identity", acl.CheckServiceIdentity("web-", "token"), `Service identity "web-" has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed`},
		{"node identity", acl.CheckNodeIdentity("n1", "dc1", "token"), ""},
		{"node identity", acl.CheckNodeIdentity("", "dc1", "token"), "Node identity is missing the node name field on this token"},
		{"node identity", acl.CheckNodeIdentity("n1", "", "token"), "Node identity is missing the datacenter field on this token"},
		{"node identity", acl.CheckNodeIdentity("N.1", "dc1", "role"), "Node identity has an invalid name. Only lowercase alphanumeric characters, '-' and '_' are allowed"},
	} {
		if got := message(tt.got); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
	}
}
