package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// file is a configuration file that has not been read yet.
type file struct {
	path   string
	format string
	once   bool   // a pipe or a device: it can be read only once
	text   string // the content, if it is not on disk
}

// find lists the files that -config-file and -config-dir name, in the order given. The files of a directory are sorted by
// name; its subdirectories are ignored. Files of a directory with another extension than .hcl or .json are skipped with a
// warning, except certificates and the like, unless format is set: it then applies to every file. A file that is named itself is always read.
func find(paths []string, format string) ([]file, []Warning, error) {
	var files []file
	var warnings []Warning
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, warnings, unreadable(path, err)
		}
		if !info.IsDir() {
			f := file{path: path, format: cmp.Or(format, formatOf(path), formatHCL), once: !info.Mode().IsRegular()}
			files = append(files, f) // parse also accepts JSON where the format is HCL
			continue
		}
		names, err := listDir(path, format)
		if err != nil {
			return nil, warnings, err
		}
		for _, name := range names {
			f := file{path: name, format: cmp.Or(format, formatOf(name))}
			if f.format == "" && besideConfiguration(name) {
				continue
			}
			if f.format == "" {
				warnings = append(warnings, warn(origin{source: name}, "skipped: the name must end in .hcl or .json, or -config-format must be given"))
				continue
			}
			files = append(files, f)
		}
	}
	return files, warnings, nil
}

// Files returns the configuration files that there are now and that can be read again: not pipes.
func (v *FlagValues) Files() (paths []string, err error) {
	files, _, err := v.Local.find(slices.Concat(v.Paths, v.ServiceDirs, v.serviceDirs), v.Format)
	for _, f := range files {
		if !f.once && f.text == "" {
			paths = append(paths, f.path)
		}
	}
	return paths, err
}

// listDir returns the files of a directory, sorted by name. It follows links: orchestrators mount files as links.
func listDir(dir, format string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, unreadable(dir, err)
	}
	var names []string
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.Type().IsRegular() {
			names = append(names, path)
			continue
		}
		info, err := os.Stat(path)
		if errors.Is(err, os.ErrNotExist) && cmp.Or(format, formatOf(path)) == "" {
			continue // a temporary file that has just been renamed
		}
		if err != nil {
			return nil, unreadable(path, err)
		}
		if info.Mode().IsRegular() {
			names = append(names, path)
		}
	}
	return names, nil
}

// besideConfiguration reports whether a file belongs into the directory of the configuration, but is none: a certificate,
// a key, or the environment variables of the systemd unit.
func besideConfiguration(name string) bool {
	return slices.Contains([]string{".pem", ".crt", ".key", ".token", ".env"}, filepath.Ext(name))
}

func formatOf(name string) string {
	switch ext := strings.TrimPrefix(filepath.Ext(name), "."); ext {
	case formatHCL, formatJSON:
		return ext
	}
	return ""
}

// read returns the content of the file, but at most MaxFileSize+1 bytes: parse refuses a file of that size. It stores the
// content of a file that can be read only once in pipes, and takes it from there the next time: a reload reads all files
// again.
func (f file) read(pipes map[string][]byte) ([]byte, error) {
	if f.text != "" {
		return []byte(f.text), nil
	}
	if data, ok := pipes[f.path]; ok {
		return data, nil
	}
	r, err := os.Open(f.path)
	if err != nil {
		return nil, unreadable(f.path, err)
	}
	defer r.Close() //nolint:errcheck // nothing was written
	data, err := io.ReadAll(io.LimitReader(r, MaxFileSize+1))
	if err != nil {
		return nil, unreadable(f.path, err)
	}
	if f.once {
		pipes[f.path] = data
	}
	return data, nil
}

// unreadable returns the error for a file or directory that cannot be read. It drops the path from err, since the text
// has it already.
func unreadable(path string, err error) error {
	var pathErr *fs.PathError
	if errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	return fmt.Errorf("configuration %s cannot be read: %w", path, err)
}
