package logs

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/wallclock"
)

// FileOptions holds the settings log_file and log_rotate_*.
type FileOptions struct {
	// Path is the path of the log file. If it ends in a slash, the file is consul.log
	// in that directory. If the file name has no extension, .log is added. The
	// directory must exist. Required.
	Path string

	Mode fs.FileMode // the permissions of the file; 0: those that platform.OpenLog gives it

	MaxBytes int64         // rotate before the file exceeds this size; 0: no limit
	MaxAge   time.Duration // rotate when the file is older; 0: no limit

	// MaxFiles is the number of rotated files to keep in addition to the current one;
	// 0: all; negative: none.
	MaxFiles int
}

// A File is the agent's log file. A rotation renames it to NAME-TIMESTAMP.EXT and
// creates a new one. The timestamp is in nanoseconds since 1970.
type File struct {
	opts FileOptions

	mu   sync.Mutex
	f    *os.File
	size int64     // of the current file, in bytes
	from time.Time // when the current file was opened, or a rotation last failed
}

// OpenFile opens the log file for appending, and creates it if it does not exist.
func OpenFile(o FileOptions) (*File, error) {
	o.Path = logPath(o.Path)
	f := &File{opts: o}
	if err := f.open(); err != nil {
		return nil, err
	}
	return f, nil
}

// logPath completes a path as described at FileOptions.Path.
func logPath(path string) string {
	switch dir, name := filepath.Split(path); {
	case name == "":
		return filepath.Join(dir, "consul.log")
	case filepath.Ext(name) == "":
		return path + ".log"
	}
	return path
}

// Write appends lines, and rotates the file before one if necessary. If a rotation
// fails, no line is lost: Write continues with the current file, and tries again when
// the next limit is reached.
func (f *File) Write(lines []byte) (written int, failed error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.f == nil {
		return 0, os.ErrClosed
	}
	if platform.IsDeleted(f.f) { // nobody could read the lines
		if err := f.reopen(); err != nil {
			return 0, err
		}
	}
	for written < len(lines) {
		part := f.fitting(lines[written:])
		if f.due(len(part)) {
			failed = errors.Join(failed, f.rotate())
		}
		n, err := f.f.Write(part)
		if err != nil {
			n = f.dropPartialLine(part[:n])
		}
		f.size += int64(n)
		written += n
		if err != nil {
			return written, errors.Join(failed, err)
		}
	}
	return written, failed
}

// dropPartialLine removes a line that a full disk has cut off, which would spoil the next one. written is the end of the file, and
// the result is how much of it remains.
func (f *File) dropPartialLine(written []byte) int {
	whole := bytes.LastIndexByte(written, '\n') + 1
	if whole == len(written) {
		return whole
	}
	info, err := f.f.Stat()
	if err == nil {
		err = f.f.Truncate(info.Size() - int64(len(written)-whole))
	}
	if err != nil {
		return len(written)
	}
	return whole
}

// fitting returns the first lines that fit into the current file, or else the first line.
func (f *File) fitting(lines []byte) []byte {
	free := max(f.opts.MaxBytes-f.size, 0)
	if f.opts.MaxBytes <= 0 || int64(len(lines)) <= free {
		return lines
	}
	end := max(bytes.LastIndexByte(lines[:free], '\n'), bytes.IndexByte(lines, '\n'))
	if end < 0 {
		return lines
	}
	return lines[:end+1]
}

// Reopen continues in the file at the configured path if another program, such as
// logrotate, has moved or deleted the current one. If that fails, no line is lost: the
// log continues in the current file.
func (f *File) Reopen() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.f == nil {
		return nil
	}
	return f.reopen()
}

func (f *File) reopen() error {
	current, err := f.f.Stat()
	if err != nil {
		return fmt.Errorf("log file: %w", err)
	}
	if there, err := os.Stat(f.opts.Path); err == nil && os.SameFile(current, there) {
		f.size = there.Size() // it may have been truncated
		return nil
	}
	return f.open()
}

// Sync flushes the file to disk.
func (f *File) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.f == nil {
		return nil
	}
	return f.f.Sync()
}

// Close closes the log. Closing it again does nothing.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.f == nil {
		return nil
	}
	err := f.f.Close()
	f.f = nil
	return err
}

// open opens the file at the configured path and closes the previous one.
func (f *File) open() error {
	next, err := platform.OpenLog(f.opts.Path)
	if err != nil {
		return fmt.Errorf("log file: %w; its directory must exist and be writable by the agent", err)
	}
	info, err := next.Stat()
	if err != nil {
		next.Close()
		return fmt.Errorf("log file: %w", err)
	}
	if f.opts.Mode != 0 {
		if err := os.Chmod(f.opts.Path, f.opts.Mode); err != nil {
			next.Close()
			return fmt.Errorf("log file: %w", err)
		}
	}
	if f.f != nil {
		f.f.Close()
	}
	f.f, f.size, f.from = next, info.Size(), time.Now()
	return nil
}

// due reports whether the file must be rotated before n more bytes are written. An
// empty file is never rotated.
func (f *File) due(n int) bool {
	if f.size == 0 {
		return false
	}
	return f.opts.MaxBytes > 0 && f.size+int64(n) > f.opts.MaxBytes ||
		f.opts.MaxAge > 0 && wallclock.Since(f.from) >= f.opts.MaxAge
}

// rotate renames the file, creates a new one, and deletes the oldest rotated files.
func (f *File) rotate() error {
	now := time.Now()
	f.from, f.size = now, 0 // if the rotation fails, wait until the next limit
	err := os.Rename(f.opts.Path, f.archiveName(now))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // another program may have moved the file
		return fmt.Errorf("rotate log file: %w", err)
	}
	if err := f.open(); err != nil {
		return fmt.Errorf("rotate: %w", err)
	}
	return f.prune()
}

// archiveName returns an unused name for the file that is rotated now.
func (f *File) archiveName(now time.Time) string {
	ext := filepath.Ext(f.opts.Path)
	stem := strings.TrimSuffix(f.opts.Path, ext)
	for at := now.UnixNano(); ; at++ {
		path := stem + "-" + strconv.FormatInt(at, 10) + ext
		if _, err := os.Lstat(path); err != nil {
			return path
		}
	}
}

// prune deletes the oldest rotated files if there are more than MaxFiles.
func (f *File) prune() error {
	if f.opts.MaxFiles == 0 {
		return nil
	}
	dir := filepath.Dir(f.opts.Path)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("rotate log file: %w", err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	var errs []error
	for _, name := range surplus(filepath.Base(f.opts.Path), names, max(f.opts.MaxFiles, 0)) {
		errs = append(errs, os.Remove(filepath.Join(dir, name)))
	}
	return errors.Join(errs...)
}

// surplus returns the names of the rotated files to delete: all but the newest keep.
// It ignores names that no rotation can produce.
func surplus(log string, names []string, keep int) []string {
	ext := filepath.Ext(log)
	stem := strings.TrimSuffix(log, ext) + "-"
	at := map[string]int64{}
	var rotated []string
	for _, name := range names {
		mid, ok := strings.CutPrefix(name, stem)
		mid, ok2 := strings.CutSuffix(mid, ext)
		n, err := strconv.ParseUint(mid, 10, 63)
		if ok && ok2 && err == nil && len(mid) >= 18 {
			at[name] = int64(n)
			rotated = append(rotated, name)
		}
	}
	slices.SortFunc(rotated, func(a, b string) int { return cmp.Compare(at[a], at[b]) })
	return rotated[:max(0, len(rotated)-keep)]
}
