package backup

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/cloud/s3/s3test"
	"github.com/actor-consul/consul/cmd/consul/command/snapshot/snapshottest"
)

var (
	mixedNames = []string{
		"consul-1479360073448728781-dc1-3f9a61c07be2.snap.age", "consul-1479360073448728782-dc1-3f9a61c07be2.snap", "consul-1479360073448728783-dc1-3f9a61c07be2.snap.gpg",
		"consul-1479360073448728784-dc1-3f9a61c07be2.snap.age", "consul-1479360073448728785-dc1-3f9a61c07be2.snap",
	}
	// mixedRetained matches the names after a save with -retain=3, and captures the new one.
	mixedRetained = regexp.MustCompile(`^` + strings.Join(mixedNames[2:], " ") + ` (consul-\d{19}-dc1-3f9a61c07be2\.snap\.age)$`)
)

func configWith(t *testing.T, format string, args ...any) string {
	return "-config-file=" + snapshottest.File(t, "a.hcl", fmt.Sprintf("snapshot_agent { snapshot { "+format+" } }", args...))
}

func TestSnapshotAgentEncrypts(t *testing.T) {
	f, key, other := &snapshottest.Agent{}, snapshottest.NewKey(t), snapshottest.NewKey(t)
	run := f.Serve(t)
	for _, args := range [][]string{
		{"-age-recipient", other.Public, "-age-recipient", key.Public},
		{"-age-recipients-file", key.PublicFile, "-age-recipients-file", other.PublicFile},
		{configWith(t, "age_recipients = [%q]", key.Public)},
		{configWith(t, "age_recipients_files = [%q]", key.PublicFile)},
		{configWith(t, `age_recipients = ["overridden"]`), "-age-recipients-file", key.PublicFile},
	} {
		dir := filepath.Dir(snapshottest.File(t, "."+mixedNames[0]+".1.unverified", ""))
		for _, name := range mixedNames {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		_, errs, status := run(newSnapshotAgentCommand, append(args, "-interval=0", "-retain=3", "-local-path="+dir)...)
		kept := mixedRetained.FindStringSubmatch(snapshottest.Files(t, dir))
		if status != 0 || kept == nil {
			t.Fatalf("%v = %d, %q, and left %s", args, status, errs, snapshottest.Files(t, dir))
		}
		if !bytes.Equal(key.Decrypt(t, snapshottest.Read(t, filepath.Join(dir, kept[1]))), f.Archive) {
			t.Errorf("%v: the file differs from the archive", args)
		}
	}
}

func TestSnapshotAgentEncryptsToBucket(t *testing.T) {
	f, key, server := &snapshottest.Agent{}, snapshottest.NewKey(t), s3test.Start(t)
	run := f.Serve(t)
	for _, name := range mixedNames {
		server.Set(name, nil)
	}
	server.Intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		if got := r.Header.Get("Content-Type"); r.Method == http.MethodPut && got != "application/octet-stream" {
			t.Errorf("uploaded as %s", got)
		}
		return false
	}
	args := toBucket(t, server, "-interval=0", "-retain=3", "-aws-s3-key-prefix=", "-age-recipient", key.Public)
	_, errs, status := run(newSnapshotAgentCommand, args...)
	kept := mixedRetained.FindStringSubmatch(strings.Join(server.Keys(), " "))
	if status != 0 || kept == nil {
		t.Fatalf("exit status %d, %q; the bucket has %s", status, errs, server.Keys())
	}
	run(newSnapshotAgentCommand, append(args, "-aws-s3-static-snapshot-name=static")...)
	for _, name := range []string{kept[1], "static"} {
		data, _ := server.Get(name)
		if !bytes.Equal(key.Decrypt(t, data), f.Archive) {
			t.Errorf("%s differs from the archive", name)
		}
	}
}

func TestSnapshotAgentRejectsRecipients(t *testing.T) {
	f, key := &snapshottest.Agent{}, snapshottest.NewKey(t)
	run := f.Serve(t)
	for i, args := range [][]string{
		{"-age-recipient="},
		{"-age-recipients-file="},
		{"-age-recipient=", configWith(t, "age_recipients = [%q]", key.Public)},
		{configWith(t, `age_recipients = []`)},
		{configWith(t, `age_recipients = []`), configWith(t, `age_recipients = []`)},
		{configWith(t, `age_recipients = [""]`)},
		{configWith(t, `age_recipients = ""`)},
		{configWith(t, `age_recipients_files = []`)},
		{configWith(t, `age_recipients_files = [""]`)},
		{configWith(t, "age_recipients = [%q]", key.Private)},
		{configWith(t, "age_recipients = %q", key.Private)},
		{"-config-file", snapshottest.File(t, "a.json", `{"snapshot_agent": {"snapshot": {"age_recipients": null}}}`)},
	} {
		_, errs, status := run(newSnapshotAgentCommand, append(args, "-interval=0", "-local-path="+t.TempDir())...)
		if status != 1 || !strings.Contains(errs, "recipient") || strings.Contains(errs, key.Private) || f.Requests != nil {
			t.Errorf("case %d: %d, %q after %v", i, status, errs, f.Requests)
		}
	}
}
