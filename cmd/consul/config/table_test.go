package config

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestFieldsMatchTable checks that Runtime has a field for each supported key and for no other, of the Go type for the key's
// kind.
func TestFieldsMatchTable(t *testing.T) {
	fields := map[string]field{}
	for _, f := range runtimeFields {
		fields[f.path] = f
		if k := byPath[f.path]; k == nil {
			t.Errorf("Runtime has a field for %s, the table has no row", f.path)
		} else if !k.Is(Supported) && !strings.HasPrefix(f.path, "tls.") { // its sections share a struct, but not all keys
			t.Errorf("Runtime has a field for %s, but the table does not mark it as supported", f.path)
		}
	}
	for _, k := range Keys() {
		f, ok := fields[k.Path]
		if k.Is(Supported) && !ok {
			t.Errorf("the table marks %s as supported, but Runtime has no field for it", k.Path)
		}
		if want := typeOf(k.Kind); ok && !holds(f.typ, k.Kind) && (k.Kind != Count || !reflect.Zero(f.typ).CanUint()) {
			t.Errorf("field for %s is a %s, kind %s decodes to %s", k.Path, f.typ, k.Kind, want)
		}
	}
}

// TestFieldsAreUsed checks that the program reads the field of each supported key. Otherwise the key has no effect.
func TestFieldsAreUsed(t *testing.T) {
	read, selector := map[string]bool{}, regexp.MustCompile(`\.(\w+)`)
	for _, dir := range []string{"../../../actors", "../../../cmd", "../../../supervisor"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			for _, name := range selector.FindAllSubmatch(text, -1) {
				read[string(name[1])] = true
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, f := range runtimeFields {
		if name := reflect.TypeFor[Runtime]().FieldByIndex(f.index).Name; !read[name] {
			t.Errorf("nothing reads %s, the field of %s", name, f.path)
		}
	}
}

func TestRows(t *testing.T) {
	all := defaults() // panics if a default is not valid for its kind
	for _, k := range Keys() {
		if v := all[k.Path].value; v != nil && reflect.TypeOf(v) != typeOf(k.Kind) {
			t.Errorf("%s has a default of type %T, want %s", k.Path, v, typeOf(k.Kind))
		}
		if k.Path != strings.ToLower(k.Path) || k.Doc == "" || strings.HasSuffix(k.Doc, ".") {
			t.Errorf("row of %s: the path is lower case, the documentation a phrase: %q", k.Path, k.Doc)
		}
		if k.Is(Reloadable) && !k.Is(Supported) {
			t.Errorf("%s is reloadable, but not supported", k.Path)
		}
		if (k.Is(Enterprise) || k.Is(Ignored)) && k.Is(Supported) {
			t.Errorf("%s is supported, and ignored or for Enterprise as well", k.Path)
		}
	}
	for _, a := range aliases {
		if byPath[a.name] != nil {
			t.Errorf("%s is a key and an alias", a.name)
		}
	}
}

func TestSplitPath(t *testing.T) {
	tests := map[string][]string{
		"server":                       {"server"},
		"dns_config.soa.min_ttl":       {"dns_config", "soa", "min_ttl"},
		"telemetry.disable_compat_1.9": {"telemetry", "disable_compat_1.9"},
	}
	for path, want := range tests {
		if got := splitPath(path); !slices.Equal(got, want) {
			t.Errorf("splitPath(%q) is %q, want %q", path, got, want)
		}
	}
}

// TestSharedMerges checks that a merge does not change the older value, which other settings may share.
func TestSharedMerges(t *testing.T) {
	list := make([]string, 1, 4)
	list[0] = "a"
	one := appendLists[string](list, []string{"b"}, false).([]string)
	two := appendLists[string](list, []string{"c"}, false).([]string)
	if one[1] != "b" || two[1] != "c" {
		t.Errorf("lists share memory: %q, %q", one, two)
	}
	m := map[string]string{"a": "1"}
	overlay[string](m, map[string]string{"a": "2"}, false)
	if m["a"] != "1" {
		t.Error("overlay changed the older map")
	}
}
