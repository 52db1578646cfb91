package aws

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// profile has the settings of a profile in the files that AWS's programs share.
type profile map[string]string

// loadProfile reads a profile. Settings of the credentials file win over those of the configuration file. name is empty for the
// profile of the environment, or the default one.
func loadProfile() (p profile, name string, err error) {
	name = cmp.Or(selectedProfile(), "default")
	var paths []string
	for _, file := range []struct{ key, name, section string }{
		{"AWS_CONFIG_FILE", "config", "profile " + name}, {"AWS_SHARED_CREDENTIALS_FILE", "credentials", name},
	} {
		path := env(file.key)
		if path == "" {
			home, err := os.UserHomeDir()
			if err != nil {
				continue // services often have none
			}
			path = filepath.Join(home, ".aws", file.name)
		}
		paths = append(paths, path)
		text, err := textfile.ReadToken(path)
		foreignHome := errors.Is(err, fs.ErrPermission) && env(file.key)+selectedProfile() == "" // a service may inherit another user's HOME
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || foreignHome {
			continue
		}
		if err != nil {
			return nil, name, err
		}
		sections := parseProfiles(text)
		found := sections[file.section]
		if found == nil && name == "default" {
			found = sections[name] // the default profile has no prefix
		}
		p = p.with(found)
	}
	if p == nil {
		return nil, name, fmt.Errorf("%w %q in %s", errNoProfile, name, strings.Join(paths, " or "))
	}
	return p, name, nil
}

// with returns the settings with those of another file, which win. Keys are taken over only as a pair.
func (p profile) with(other profile) profile {
	if p == nil {
		return other
	}
	pair := []string{"aws_access_key_id", "aws_secret_access_key", "aws_session_token"}
	if other[pair[0]]+other[pair[1]] != "" {
		for _, key := range pair {
			delete(p, key)
		}
	}
	for key, value := range other {
		p[key] = value
	}
	return p
}

// parseProfiles reads the format of AWS's files: sections of lines with a name, "=" or ":", and a value. Quotes belong to the value.
// A line that is indented further than the setting before it belongs to that setting, and says nothing about credentials.
func parseProfiles(text string) map[string]profile {
	all, current := map[string]profile{}, profile{}
	parentIndent := math.MaxInt
	for line := range strings.Lines(text) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line = strings.TrimSpace(line)
		if end := strings.IndexByte(line, ']'); strings.HasPrefix(line, "[") && end > 0 {
			name := strings.Join(strings.Fields(line[1:end]), " ")
			if kind, rest, ok := strings.Cut(name, " "); ok { // as in [profile "backup"]
				name = kind + " " + strings.Trim(rest, `"'`)
			}
			if current = all[name]; current == nil {
				current = profile{}
				all[name] = current
			}
			parentIndent = math.MaxInt
			continue
		}
		at := strings.IndexAny(line, "=:")
		if at < 0 || indent > parentIndent || strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		key, value := line[:at], line[at+1:]
		parentIndent = indent
		for _, comment := range []string{" #", " ;", "\t#", "\t;"} {
			value, _, _ = strings.Cut(value, comment)
		}
		current[strings.ToLower(strings.TrimSpace(key))] = strings.TrimSpace(value)
	}
	return all
}

// env returns a variable of the environment without space around it, such as the end of a line of Windows.
func env(key string) string { return strings.TrimSpace(os.Getenv(key)) }
