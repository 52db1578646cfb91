package durable

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// recorded makes the functions of this package record which directories they sync.
func recorded(t *testing.T, root string) *[]string {
	t.Helper()
	var synced []string
	syncDir = func(path string) error {
		name, err := filepath.Rel(root, path)
		synced = append(synced, name)
		if err != nil {
			return err
		}
		return sync(path)
	}
	t.Cleanup(func() { syncDir = sync })
	return &synced
}

func TestMkdirAll(t *testing.T) {
	root := t.TempDir()
	synced := recorded(t, root)
	for _, tt := range []struct {
		path string
		want []string
	}{
		{"a/b/c", []string{".", "a", "a/b"}},
		{"a/b/c/", nil},
		{"a/b/d", []string{"a/b"}},
		{".", nil},
	} {
		*synced = nil
		if err := MkdirAll(root+"/"+tt.path, 0o700); err != nil || !slices.Equal(*synced, tt.want) {
			t.Errorf("MkdirAll(%s) = %v, synced %q, want %q", tt.path, err, *synced, tt.want)
		}
		if info, err := os.Stat(filepath.Join(root, tt.path)); err != nil || !info.IsDir() {
			t.Errorf("there is no directory %s: %v", tt.path, err)
		}
	}
	file := filepath.Join(root, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{file, filepath.Join(file, "below")} {
		if err := MkdirAll(path, 0o700); err == nil {
			t.Errorf("MkdirAll(%s) succeeded", path)
		}
	}
}

func TestRename(t *testing.T) {
	root := t.TempDir()
	synced := recorded(t, root)
	from, to := filepath.Join(root, "from"), filepath.Join(root, "to")
	if err := os.WriteFile(from, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(to, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Rename(from, to); err != nil || !slices.Equal(*synced, []string{"."}) {
		t.Errorf("Rename = %v, synced %q", err, *synced)
	}
	if text, err := os.ReadFile(to); string(text) != "new" {
		t.Errorf("the file has %q, %v", text, err)
	}
	if err := Rename(from, to); err == nil {
		t.Error("renamed a file that does not exist")
	}
}

func TestSyncDir(t *testing.T) {
	root := t.TempDir()
	for _, path := range []string{root, filepath.Join(root, "none")} {
		if err := SyncDir(path); err != nil {
			t.Errorf("SyncDir(%s) = %v", path, err)
		}
	}
}

func TestWriteFile(t *testing.T) {
	root := t.TempDir()
	path := filepath.Join(root, "file")
	check := func(want string) {
		t.Helper()
		text, err := os.ReadFile(path)
		info, err2 := os.Stat(path)
		if string(text) != want || err != nil || err2 != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the file has %q, %v, %v; want %q, for its owner alone", text, err, err2, want)
		}
		if all, _ := os.ReadDir(root); len(all) != 1 {
			t.Errorf("there are other files: %v", all)
		}
	}
	if err := os.WriteFile(path+".tmp", []byte("the rest of a crash"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"old", "new"} {
		if err := WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		check(text)
	}
	syncDir = func(string) error { return os.ErrInvalid }
	t.Cleanup(func() { syncDir = sync })
	if err := WriteFile(path, []byte("newer"), 0o600); err == nil {
		t.Error("the error of the disk is lost")
	}
	check("newer")
}
