package acl

import "testing"

func TestRestrictionsIgnoreCase(t *testing.T) {
	const all = `service_prefix "" { policy = "write" } node_prefix "" { policy = "write" } key_prefix "" { policy = "write" } `
	for _, tt := range []struct {
		rules        string
		defaultAllow bool
		right        Right
		want         bool
	}{
		{rules: all + `service "db" { policy = "deny" }`, right: ServiceRead("DB")},
		{rules: all + `service "db" { policy = "deny" }`, right: IntentionRead("Db")},
		{rules: all + `service "db" { policy = "deny" }`, right: ServiceWrite("DB2"), want: true},
		{rules: all + `service "DB" { policy = "deny" }`, right: ServiceRead("db")},
		{rules: all + `service "db" { policy = "read" }`, right: ServiceWrite("DB")},
		{rules: all + `service "db" { policy = "read" }`, right: ServiceRead("DB"), want: true},
		{rules: all + `node_prefix "Prod-" { policy = "deny" }`, right: NodeWrite("pROD-1")},
		{rules: all + `node_prefix "prod-" { policy = "deny" } node "Prod-1" { policy = "write" }`, right: NodeWrite("Prod-1"), want: true},
		{rules: all + `service "db" { policy = "deny" } service "DB" { policy = "write" }`, right: ServiceWrite("DB"), want: true},
		{rules: all + `key "a" { policy = "deny" }`, right: KeyWrite("A"), want: true},
		{rules: `service "db" { policy = "deny" }`, defaultAllow: true, right: ServiceWrite("DB")},
		{rules: `service "db" { policy = "write" }`, right: ServiceRead("DB")},
		{rules: `service_prefix "" { policy = "deny" } service "db" { policy = "write" }`, right: ServiceRead("DB")},
	} {
		a := Compile([]NamedPolicy{{Name: "p", Policy: ParseStored(tt.rules)}}, Options{DefaultAllow: tt.defaultAllow})
		if got := a.Allows(tt.right); got != tt.want {
			t.Errorf("%s: %v is %v, want %v", tt.rules, tt.right, got, tt.want)
		}
	}
}
