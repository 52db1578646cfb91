package configentry

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"github.com/actor-consul/consul/messages/wire"
)

// clientKinds returns the kinds that the official Go client knows. The client has no list of them, so this function tries every string
// in its source files about config entries.
func clientKinds(t *testing.T) (names []string) {
	t.Helper()
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-f", "{{.Dir}}", "github.com/hashicorp/consul/api").Output()
	if err != nil {
		t.Fatalf("locate the client's sources: %v", err)
	}
	sources, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "config_entry*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				name, _ := strconv.Unquote(literal.Value) // the parser has checked it
				if _, err := api.MakeConfigEntry(name, ""); err == nil {
					names = append(names, name)
				}
			}
		}
	}
	return names
}

func TestTableHasEveryKindOfTheClient(t *testing.T) {
	known := append(clientKinds(t), wire.BoundAPIGateway) // only servers know this one
	slices.Sort(known)
	known = slices.Compact(known)
	table := Kinds(func(*Kind) bool { return true })
	if slices.Sort(table); !slices.Equal(table, known) {
		t.Errorf("the table has the kinds\n%v\nbut the client knows\n%v\nsee \"Add a config entry kind\" in CONTRIBUTING.md", table, known)
	}
}

func TestRowsAreComplete(t *testing.T) {
	for _, k := range kinds {
		t.Run(k.Name, func(t *testing.T) {
			if k.rules == nil || reflect.ValueOf(k.rules).FieldByName("Check").IsNil() {
				t.Fatal("the row has no Check function")
			}
			e, err := wire.NewConfigEntry(k.Name, "a")
			if err != nil {
				e = &wire.OpaqueConfigEntry{}
			}
			entryType := reflect.TypeOf(e)
			_, hasStatus := entryType.Elem().FieldByName("Status")
			for problem, found := range map[string]bool{
				"About is missing":                                k.About == "",
				"Since is missing":                                k.Since == 0 && k.Support != Unsupported,
				"Support is missing":                              k.Support == 0,
				"Scope is missing":                                k.Scope == 0,
				"Read is missing":                                 k.Read == "",
				"Write is missing or public":                      k.Write == "" || k.Write == Public,
				"service permissions need ForService":             !k.ForService && (k.Read == Service || k.Write == Service || k.Write == Intention),
				"Support disagrees with wire.NewConfigEntry":      (k.Support == Unsupported) != (err != nil),
				"the rules are for another type":                  reflect.ValueOf(k.rules).FieldByName("Check").Type().In(0) != entryType,
				"a kind with a status needs the Status function":  hasStatus != (k.rules.status(e) != nil),
				"a routing kind needs Related and Targets":        k.Routing && !hasRules(k, "Related", "Targets"),
				"Check must reject a kind that clients can't use": k.Support != Writable && k.rules.check(e) == nil,
			} {
				if found {
					t.Error(problem)
				}
			}
		})
	}
}

func hasRules(k Kind, names ...string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return reflect.ValueOf(k.rules).FieldByName(name).IsNil() })
}

func TestKnownTo(t *testing.T) {
	for version, want := range map[string]bool{"1.16.4": false, "1.19.0": true, "1.19.2+ent": true, "2.0.0": true, "0.21.0": false, "": false, "dev": false} {
		if got := byName[api.FileSystemCertificate].KnownTo(version); got != want {
			t.Errorf("Consul %q knows %s: %v, want %v", version, api.FileSystemCertificate, got, want)
		}
	}
	want := []string{api.ServiceDefaults, api.ProxyDefaults, api.ServiceResolver, api.ServiceRouter, api.ServiceSplitter, api.IngressGateway, api.TerminatingGateway}
	if got := Kinds(func(k *Kind) bool { return k.KnownTo("1.8") }); !slices.Equal(got, want) {
		t.Errorf("Consul 1.8 knows %v, want %v", got, want)
	}
}
