package logs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLogPath(t *testing.T) {
	tests := []struct{ name, path, want string }{
		{"folder", "/var/log/", "/var/log/consul.log"},
		{"no_extension", "/var/log/agent", "/var/log/agent.log"},
		{"whole", "/var/log/agent.txt", "/var/log/agent.txt"},
		{"dot_in_the_folder", "/var/log.d/agent", "/var/log.d/agent.log"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := logPath(tt.path); got != tt.want {
				t.Errorf("logPath(%q) = %q, want %q", tt.path, got, tt.want)
			}
		})
	}
}

func TestSurplus(t *testing.T) {
	names := []string{
		"consul.log", "consul-1700000000000000003.log", "consul-1700000000000000001.log", "consul-1700000000000000002.log",
		"consul-old.log", "consul-17.log", "consul-1700000000000000000.txt", "consul--1700000000000000000.log", "nomad-1700000000000000000.log",
		"consul-1700000000000000000", "consul-", "consul-.log",
	}
	tests := []struct {
		name string
		keep int
		want []string
	}{
		{name: "none_to_keep", keep: 0, want: []string{"consul-1700000000000000001.log", "consul-1700000000000000002.log", "consul-1700000000000000003.log"}},
		{name: "the_oldest_go", keep: 1, want: []string{"consul-1700000000000000001.log", "consul-1700000000000000002.log"}},
		{name: "as_many", keep: 3},
		{name: "more", keep: 9},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := surplus("consul.log", names, tt.keep); !slices.Equal(got, tt.want) {
				t.Errorf("surplus = %v, want %v", got, tt.want)
			}
		})
	}
}

// TestRotation writes ten lines of ten bytes, one a minute, and checks the files in
// the directory, oldest first.
func TestRotation(t *testing.T) {
	tests := []struct {
		name string
		opts FileOptions
		want string // number of lines in each file, the current one last
	}{
		{name: "never", want: "10"},
		{name: "by_size", opts: FileOptions{MaxBytes: 40}, want: "4 4 2"},
		{name: "by_size_between_lines", opts: FileOptions{MaxBytes: 45}, want: "4 4 2"},
		{name: "lines_longer_than_the_size", opts: FileOptions{MaxBytes: 5}, want: "1 1 1 1 1 1 1 1 1 1"},
		{name: "by_age", opts: FileOptions{MaxAge: 3 * time.Minute}, want: "3 3 3 1"},
		{name: "by_both", opts: FileOptions{MaxBytes: 20, MaxAge: 3 * time.Minute}, want: "2 2 2 2 2"},
		{name: "keep_two", opts: FileOptions{MaxBytes: 30, MaxFiles: 2}, want: "3 3 1"},
		{name: "keep_none", opts: FileOptions{MaxBytes: 30, MaxFiles: -1}, want: "1"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				tt.opts.Path = dir + "/"
				f, err := OpenFile(tt.opts)
				if err != nil {
					t.Fatal(err)
				}
				defer f.Close()
				for i := range 10 {
					if n, err := fmt.Fprintf(f, "line %04d\n", i); n != 10 || err != nil {
						t.Fatalf("Write = %d, %v", n, err)
					}
					time.Sleep(time.Minute)
				}
				if err := f.Sync(); err != nil {
					t.Error(err)
				}
				var counts []string
				last := 10
				for _, text := range slices.Backward(contents(t, dir)) {
					lines := strings.Fields(strings.ReplaceAll(text, "line ", ""))
					counts = append([]string{fmt.Sprint(len(lines))}, counts...)
					for _, n := range slices.Backward(lines) {
						if last--; n != fmt.Sprintf("%04d", last) {
							t.Fatalf("found line %s, want line %d", n, last)
						}
					}
				}
				if got := strings.Join(counts, " "); got != tt.want {
					t.Errorf("files have %s lines, want %s", got, tt.want)
				}
			})
		})
	}
}

// contents returns the contents of the log files in a directory, rotated ones first.
func contents(t *testing.T, dir string) (all []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "consul-*.log"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range append(names, filepath.Join(dir, "consul.log")) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(text))
	}
	return all
}

// TestRotationsAtTheSameTime checks that a rotation never overwrites a file.
func TestRotationsAtTheSameTime(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		f, err := OpenFile(FileOptions{Path: dir + "/", MaxBytes: 1})
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for _, line := range []string{"a", "b", "c"} {
			fmt.Fprint(f, line)
		}
		if got := contents(t, dir); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("the files are %q", got)
		}
	})
}

func TestFileIsAppendedTo(t *testing.T) {
	path := filepath.Join(t.TempDir(), "agent.log")
	for _, line := range []string{"one\n", "two\n"} {
		f, err := OpenFile(FileOptions{Path: path, MaxBytes: 8})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(f, line)
		if err := errors.Join(f.Close(), f.Close(), f.Sync()); err != nil {
			t.Errorf("Close or Sync: %v", err)
		}
		if _, err := f.Write([]byte("late")); !errors.Is(err, os.ErrClosed) {
			t.Errorf("Write after Close: %v", err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil || string(got) != "one\ntwo\n" {
		t.Errorf("the log is %q, %v", got, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm()&0o007 != 0 {
		t.Errorf("all users may read it: %v, %v", info.Mode(), err)
	}
}

func TestFileErrors(t *testing.T) {
	dir := t.TempDir()
	tests := []struct {
		name, path string
		is         error
	}{
		{name: "no_folder", path: filepath.Join(dir, "missing", "x.log"), is: fs.ErrNotExist},
		{name: "a_folder", path: dir + "/sub.d"},
	}
	if err := os.Mkdir(dir+"/sub.d", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := OpenFile(FileOptions{Path: tt.path})
			if err == nil || tt.is != nil && !errors.Is(err, tt.is) || !strings.Contains(err.Error(), tt.path) {
				t.Errorf("OpenFile = %v", err)
			}
		})
	}
}

// TestRotationThatFails moves the directory of a log file away. No line is lost, and
// rotation works again when the directory exists again.
func TestRotationThatFails(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "log")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	f, err := OpenFile(FileOptions{Path: dir + "/", MaxBytes: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	write := func(line string) error {
		t.Helper()
		n, err := f.Write([]byte(line))
		if n != len(line) {
			t.Fatalf("%q is lost: %v", line, err)
		}
		return err
	}
	if err := write("aa"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	if err := write("bb"); err == nil {
		t.Error("Write does not report that the rotation failed")
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := write("cc"); err != nil {
		t.Errorf("after the directory was created again: %v", err)
	}
	old, err := os.ReadFile(dir + ".away/consul.log")
	if err != nil || string(old) != "aabb" {
		t.Errorf("the first log is %q, %v", old, err)
	}
	if got := contents(t, dir); !slices.Equal(got, []string{"cc"}) {
		t.Errorf("the new log is %q", got)
	}
}

// TestReopen moves, deletes and truncates the file as logrotate does.
func TestReopen(t *testing.T) {
	path := filepath.Join(t.TempDir(), "consul.log")
	f, err := OpenFile(FileOptions{Path: path, MaxBytes: 8})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	step := func(change func() error, line string) {
		t.Helper()
		if err := errors.Join(change(), f.Reopen()); err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write([]byte(line)); err != nil {
			t.Fatal(err)
		}
	}
	want := func(path, text string) {
		t.Helper()
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("%s has %q, %v; want %q", filepath.Base(path), got, err, text)
		}
	}
	step(func() error { return nil }, "one\n")
	step(func() error { return os.Rename(path, path+".1") }, "two\n")
	want(path+".1", "one\n")
	want(path, "two\n")
	step(func() error { return os.Remove(path) }, "three\n")
	want(path, "three\n")
	step(func() error { return os.Truncate(path, 0) }, "four\n") // it fits, so there is no rotation
	want(path, "four\n")
	if files, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "consul-*")); len(files) > 0 {
		t.Errorf("rotated to %v", files)
	}

	if err := os.Rename(filepath.Dir(path), filepath.Dir(path)+".moved"); err != nil {
		t.Fatal(err)
	}
	if err := f.Reopen(); err == nil {
		t.Error("reopened a file in a directory that does not exist")
	}
	if _, err := f.Write([]byte("5\n")); err != nil {
		t.Errorf("the current file is lost: %v", err)
	}
}

func TestWriteToDeletedFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "audit.json")
	f, err := OpenFile(FileOptions{Path: path})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if n, err := f.Write([]byte("lost\n")); n != 0 || err == nil {
		t.Errorf("without a directory, Write returns %d, %v", n, err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write([]byte("kept\n")); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "kept\n" {
		t.Errorf("the new file has %q, %v", got, err)
	}
}

// TestRotationWithinAWrite checks that several lines in one write are rotated as single lines are.
func TestRotationWithinAWrite(t *testing.T) {
	dir := t.TempDir()
	f, err := OpenFile(FileOptions{Path: dir + "/", MaxBytes: 5})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const lines = "a\nb\nc\ntoo long\nd\ne"
	n, err := f.Write([]byte(lines))
	if got, want := contents(t, dir), []string{"a\nb\n", "c\n", "too long\n", "d\ne"}; n != len(lines) || err != nil || !slices.Equal(got, want) {
		t.Errorf("Write = %d, %v, and the files are %q, want %q", n, err, got, want)
	}
}

func TestPartialLineIsDropped(t *testing.T) {
	for written, want := range map[string]string{"": "", "b": "", "b\n": "b\n", "b\nc": "b\n"} {
		dir := t.TempDir()
		f, err := OpenFile(FileOptions{Path: dir + "/"})
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		fmt.Fprint(f, "a\n"+written)
		n := f.dropPartialLine([]byte(written))
		fmt.Fprint(f, "z\n")
		if got := contents(t, dir)[0]; n != len(want) || got != "a\n"+want+"z\n" {
			t.Errorf("after %q: kept %d bytes, and the file is %q", written, n, got)
		}
	}
}
