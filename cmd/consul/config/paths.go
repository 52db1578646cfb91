package config

import (
	"errors"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
)

// Paths lists the files and directories that an agent uses.
type Paths struct {
	DataDir string
	Read    []string // files, and directories of which it reads every file
	Created []string // logs, sockets and the PID file
	// Mentioned holds every word of the configuration, because any of them can name a file: a key, a check's script or a cloud credential.
	Mentioned []string
}

// UsedPaths reads the configuration for the paths in it. It fails rather than consume a pipe, which the agent must still read.
func UsedPaths(flags *FlagValues) (Paths, error) {
	files, _, _ := flags.Local.find(flags.Paths, flags.Format) // Load reports the error
	if slices.ContainsFunc(files, func(f file) bool { return f.once }) {
		return Paths{}, errors.New("a configuration file is a pipe")
	}
	rt, _, err := Load(Args{Flags: flags, Host: AnyHost()})
	if err != nil {
		return Paths{}, err
	}
	p := Paths{DataDir: rt.DataDir, Read: slices.Concat(flags.ServiceDirs, rt.ServiceDirs)}
	read, err := flags.Files()
	p.Read = append(p.Read, read...)
	for key, s := range rt.settings {
		words := stringSet{}
		words.add(reflect.ValueOf(s.value))
		for text := range words {
			p.add(key, text)
		}
	}
	return p, err
}

func (p *Paths) add(key, text string) {
	switch {
	case text == "":
	case key == "log_file", key == "pid_file", key == "audit.sink" && strings.ContainsRune(text, filepath.Separator):
		p.Created = append(p.Created, text)
	case key == "check_tls_dir", key == "ui_config.dir", strings.HasSuffix(key, ".ca_path"):
		p.Read = append(p.Read, text)
	default:
		p.Mentioned = append(p.Mentioned, text)
		for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return strings.ContainsRune(` ="`, c) }) {
			if socket, ok := strings.CutPrefix(word, unixScheme); ok && (key == "client_addr" || strings.HasPrefix(key, "addresses.")) {
				p.Created = append(p.Created, socket)
			} else {
				p.Mentioned = append(p.Mentioned, socket)
			}
		}
	}
}
