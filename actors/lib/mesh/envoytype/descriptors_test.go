package envoytype

import (
	"bytes"
	"compress/flate"
	"flag"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

var rewrite = flag.Bool("rewrite", false, "write descriptors.bin again")

// TestDescriptors compares descriptors.bin with the version of Envoy's types in go.mod.
func TestDescriptors(t *testing.T) {
	files := described(t, "github.com/envoyproxy/go-control-plane/envoy", "github.com/cncf/xds/go")
	chosen := new(descriptorpb.FileDescriptorSet)
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if configures(path) && !onlyOptions(path) {
			chosen.File = append(chosen.File, lean(files[path], files))
		}
	}
	want, err := proto.MarshalOptions{Deterministic: true}.Marshal(chosen)
	if err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		var packed bytes.Buffer
		w, _ := flate.NewWriter(&packed, flate.BestCompression)
		if _, err := w.Write(want); err != nil || w.Close() != nil || os.WriteFile("descriptors.bin", packed.Bytes(), 0o644) != nil {
			t.Fatal("descriptors.bin could not be written")
		}
		t.Logf("%d files, %d bytes, %d compressed", len(chosen.File), len(want), packed.Len())
		return
	}
	if !bytes.Equal(set(), want) {
		t.Fatal("descriptors.bin is not that of go.mod: go test ./actors/lib/mesh/envoytype -run Descriptors -args -rewrite")
	}
	var found int
	for _, file := range chosen.File {
		for _, m := range file.MessageType {
			found++
			if _, err := all.FindMessageByName(protoreflect.FullName(file.GetPackage() + "." + m.GetName())); err != nil {
				t.Errorf("%s of %s: %v", m.GetName(), file.GetName(), err)
			}
		}
	}
	if found < 900 {
		t.Errorf("there are %d types, want more than 900", found)
	}
}

// described extracts the descriptors from the constants in some modules' Go source.
func described(t *testing.T, modules ...string) map[string]*descriptorpb.FileDescriptorProto {
	files := map[string]*descriptorpb.FileDescriptorProto{}
	read := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".pb.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if _, constant, ok := strings.Cut(string(source), "_rawDesc = \"\" +\n"); ok {
			file := new(descriptorpb.FileDescriptorProto)
			if err := proto.Unmarshal(sum(constant), file); err != nil {
				t.Fatalf("%s: %v", path, err)
			}
			files[file.GetName()] = file
		}
		return nil
	}
	for _, module := range modules {
		dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output()
		if err != nil {
			t.Fatalf("go list %s: %v", module, err)
		}
		if err := filepath.WalkDir(strings.TrimSpace(string(dir)), read); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

// sum evaluates a constant that concatenates strings, one per line.
func sum(code string) (value []byte) {
	for line := range strings.Lines(code) {
		line, more := strings.CutSuffix(strings.TrimSpace(line), " +")
		text, _ := strconv.Unquote(line)
		value = append(value, text...)
		if !more {
			break
		}
	}
	return value
}

// configures reports whether a file can belong to a configuration. Envoy no longer reads version 2.
func configures(path string) bool {
	foreign := []string{"envoy/service/", "envoy/admin/", "envoy/api/v2/", "udpa/service/", "xds/service/", "/v2/", "/v2alpha", "/v1alpha"}
	return !slices.ContainsFunc(foreign, func(part string) bool { return strings.Contains(path, part) })
}

// onlyOptions reports whether a file only defines annotations.
func onlyOptions(path string) bool {
	return path == "validate/validate.proto" || path == "google/api/annotations.proto" || strings.Contains(path, "annotations/")
}

// lean strips a file to what JSON parsing needs: it removes options and replaces other projects' types with an empty one.
func lean(file *descriptorpb.FileDescriptorProto, files map[string]*descriptorpb.FileDescriptorProto) *descriptorpb.FileDescriptorProto {
	file = proto.Clone(file).(*descriptorpb.FileDescriptorProto)
	file.Options, file.Service, file.SourceCodeInfo = nil, nil, nil
	known := len(file.Dependency)
	file.Dependency = slices.DeleteFunc(file.Dependency, func(path string) bool {
		_, err := protoregistry.GlobalFiles.FindFileByPath(path)
		return onlyOptions(path) || err != nil && files[path] == nil
	})
	if len(file.Dependency) < known && !slices.Contains(file.Dependency, nothing) {
		file.Dependency = append(file.Dependency, nothing)
	}
	for _, e := range file.EnumType {
		leanEnum(e)
	}
	for _, m := range file.MessageType {
		leanMessage(m)
	}
	return file
}

const nothing = "google/protobuf/empty.proto"

func leanEnum(e *descriptorpb.EnumDescriptorProto) {
	if e.Options.GetAllowAlias() {
		e.Options = &descriptorpb.EnumOptions{AllowAlias: proto.Bool(true)}
	} else {
		e.Options = nil
	}
	for _, v := range e.Value {
		v.Options = nil
	}
}

func leanMessage(m *descriptorpb.DescriptorProto) {
	if m.Options.GetMapEntry() {
		m.Options = &descriptorpb.MessageOptions{MapEntry: proto.Bool(true)}
	} else {
		m.Options = nil
	}
	for _, f := range m.Field {
		f.Options, f.JsonName = nil, nil
		foreign := []string{".google.api.expr.", ".cel.expr.", ".opentelemetry.", ".io.prometheus."}
		if slices.ContainsFunc(foreign, func(in string) bool { return strings.HasPrefix(f.GetTypeName(), in) }) {
			f.TypeName = proto.String(".google.protobuf.Empty")
		}
	}
	for _, o := range m.OneofDecl {
		o.Options = nil
	}
	for _, e := range m.EnumType {
		leanEnum(e)
	}
	for _, nested := range m.NestedType {
		leanMessage(nested)
	}
}
