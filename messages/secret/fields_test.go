package secret_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// likeSecret matches the field names that usually hold a credential.
var likeSecret = regexp.MustCompile(`(Token|Tokens|Secret|SecretID|Password|JWT|(Private|Signing|Encrypt|Gossip|Access)Key(PEM)?|Header|Headers|Body|URL)$`)

// notSecret lists the fields with such a name that hold no credential.
var notSecret = map[string]string{
	"HTTPConfig.ResponseHeaders":     "every client receives them",
	"HTTP.ResponseHeaders":           "every client receives them",
	"RecordRequest.URL":              "the HTTP listener has removed the tokens",
	"PeerRequest.ResourceURL":        "the name of a protobuf type",
	"PeerResponse.ResourceURL":       "the name of a protobuf type",
	"PeerResource.TypeURL":           "the name of a protobuf type",
	"OTelLog.Body":                   "a log format",
	"Gateway.ForwardedHeaders":       "the name of a mode",
	"Claim.Token":                    "a hash, which stays at the agent",
	"Claim.EarlierToken":             "a hash, which stays at the agent",
	"ACLOIDCAuthURLResponse.AuthURL": "it is made for the anonymous caller, and its state is encrypted",
}

// TestSecretFieldsAreMarked fails for a new field of a message, a wire type or the configuration that looks like a credential,
// and has neither a type of this package nor the tag secret.
func TestSecretFieldsAreMarked(t *testing.T) {
	checked := 0
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() {
				checked += checkFields(t, path, spec)
			}
		}
		return nil
	}
	for _, dir := range []string{"..", "../../actors/lib/mesh/proxy", "../../actors/lib/rules/watchplan", "../../cmd/consul/config"} {
		if err := filepath.WalkDir(dir, visit); err != nil {
			t.Fatal(err)
		}
	}
	if checked < 30 {
		t.Errorf("only %d fields were checked", checked)
	}
}

func checkFields(t *testing.T, path string, spec *ast.TypeSpec) (checked int) {
	t.Helper()
	for node := range ast.Preorder(spec.Type) {
		f, ok := node.(*ast.Field)
		if !ok {
			continue
		}
		if name := types.ExprString(f.Type); !strings.HasSuffix(name, "string") || strings.HasPrefix(name, "func") {
			continue
		}
		for _, name := range f.Names {
			full := spec.Name.Name + "." + name.Name
			if !name.IsExported() || !likeSecret.MatchString(name.Name) || notSecret[full] != "" {
				continue
			}
			if checked++; f.Tag == nil || !strings.Contains(f.Tag.Value, `secret:"`) {
				t.Errorf("%s: %s looks like a credential: give it a type of package secret or the tag secret, or add it to notSecret", path, full)
			}
		}
	}
	return checked
}
