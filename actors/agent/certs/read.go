package certs

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages"
)

// maxFiles is the largest accepted number of files in a directory.
const maxFiles = 1000

// A file is the path and the content of a file.
type file struct {
	path string
	text []byte
}

// sectionFiles holds the contents of the files that a section of the configuration
// names.
type sectionFiles struct {
	section     messages.TLSSection
	authorities []file
	cert, key   file
}

// read reads the files of a section.
func read(s messages.TLSSection) (*sectionFiles, error) {
	m := &sectionFiles{section: s}
	var err error
	switch {
	case s.CAFile != "":
		m.authorities = make([]file, 1)
		m.authorities[0], err = readFile("ca_file", s.CAFile)
	case s.CAPath != "":
		m.authorities, err = readDir(s.CAPath)
	}
	if err == nil && s.CertFile != "" {
		m.cert, err = readFile("cert_file", s.CertFile)
	}
	if err == nil && s.KeyFile != "" {
		m.key, err = readFile("key_file", s.KeyFile)
	}
	return m, err
}

func readFile(key, path string) (file, error) {
	text, err := textfile.ReadCredential(path)
	if err != nil {
		return file{}, fmt.Errorf("%s cannot be read: %w", key, err)
	}
	return file{path, text}, nil
}

// readDir reads the files in the directory ca_path, but not those in its
// subdirectories.
func readDir(dir string) ([]file, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("ca_path cannot be read: %w", err)
	}
	if len(entries) > maxFiles {
		return nil, fmt.Errorf("ca_path %s has %d files, more than %d", dir, len(entries), maxFiles)
	}
	var all []file
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			continue
		}
		f, err := readFile("a file in ca_path", path)
		if err != nil {
			return nil, err
		}
		all = append(all, f)
	}
	return all, nil
}
