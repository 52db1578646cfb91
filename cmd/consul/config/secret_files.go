package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// SecretFiles holds the paths of files that contain the gossip key and the agent's tokens. Each key is the name of the secret's
// key with the suffix _file.
type SecretFiles struct {
	Encrypt           string `config:"encrypt_file"`
	InitialManagement string `config:"acl.tokens.initial_management_file"`
	Recovery          string `config:"acl.tokens.agent_recovery_file"`
	Default           string `config:"acl.tokens.default_file"`
	Agent             string `config:"acl.tokens.agent_file"`
	Replication       string `config:"acl.tokens.replication_file"`
	Definitions       string `config:"acl.tokens.config_file_service_registration_file"`
	DNS               string `config:"acl.tokens.dns_file"`
}

const (
	// credentialsVariable names the directory in which systemd provides a unit's credentials.
	credentialsVariable = "CREDENTIALS_DIRECTORY"
	// maxSecretFile limits the size of a file with a key or token.
	maxSecretFile = 4096
	// placeholderSecret is valid as a gossip key and as a token.
	placeholderSecret = "AAAAAAAAAAAAAAAAAAAAAA=="
)

// secretFiles sets each secret that is in a file as if the configuration contained it, so later steps and Diff treat both alike.
func (r *resolver) secretFiles() {
	f := &r.SecretFiles
	for _, one := range []struct{ key, path string }{
		{"encrypt", f.Encrypt}, {"acl.tokens.initial_management", f.InitialManagement}, {"acl.tokens.agent_recovery", f.Recovery},
		{"acl.tokens.default", f.Default}, {"acl.tokens.agent", f.Agent}, {"acl.tokens.replication", f.Replication},
		{"acl.tokens.config_file_service_registration", f.Definitions}, {"acl.tokens.dns", f.DNS},
	} {
		fileKey := one.key + "_file"
		inline, _ := r.settings[one.key].value.(string)
		if one.path == "" {
			if one.key != "encrypt" { // it is not valid base64
				r.rejectVariable(one.key, inline)
			}
			continue
		}
		if inline != "" && r.origin(one.key).source != given {
			r.bad(fileKey, "cannot be combined with %s, which is set at %s; remove one of them", one.key, r.origin(one.key))
			continue
		}
		value, err := placeholderSecret, error(nil)
		if !r.host.SkipSecretFiles {
			value, err = readSecret(one.path, r.host.Getenv)
		}
		if err != nil {
			r.bad(fileKey, "cannot be used: %s", err)
			continue
		}
		read := settings{one.key: {key: byPath[one.key], value: value, origin: r.origin(fileKey)}}
		r.settings.merge(read)
		fill(r.Runtime, runtimeFields, read)
	}
}

// rejectVariable rejects a token that is an unexpanded variable. It runs after the merge, because a later file may replace a placeholder.
func (r *resolver) rejectVariable(key, token string) {
	if variable().MatchString(token) && r.origin(key).source != given {
		r.bad(key, unexpandedText, key+"_file")
	}
}

var errNoCredentials = errors.New(credentialsVariable + " is not set; add LoadCredential= to the systemd unit, or set the variable outside systemd")

// CredentialPath expands a leading $CREDENTIALS_DIRECTORY in a path.
func CredentialPath(path string, getenv func(string) string) (string, error) {
	name, ok := strings.CutPrefix(strings.Replace(path, "${"+credentialsVariable+"}", "$"+credentialsVariable, 1), "$"+credentialsVariable+"/")
	if !ok {
		return path, nil
	}
	dir := getenv(credentialsVariable)
	if dir == "" {
		return "", errNoCredentials
	}
	return filepath.Abs(filepath.Join(dir, name))
}

// credentialKey matches the keys whose paths are expanded as they are decoded. The readers of token files and of agent_ca call
// CredentialPath themselves, because an agent may not need them.
var credentialKey = lazyregexp.New(`(?i)(^|\.)(tls_?)?((ca|cert|key|bearer_token)_?file|ca_?path)$`)

// expandCredential applies CredentialPath to the value of such a key.
func (d *decoder) expandCredential(key string, value *node, path string) {
	text, _ := value.value.(string)
	expanded, err := CredentialPath(text, d.host.Getenv)
	if expanded == text || !credentialKey().MatchString(key) {
		return
	}
	if err != nil {
		d.unusable(value.line, path, err)
		expanded, _ = filepath.Abs(text) // a check's relative path would be a second error
	}
	value.value = expanded
}

// expandCredentials is expandCredential for the keys of untyped objects.
func (d *decoder) expandCredentials(objects []*node, path string) {
	for _, o := range objects {
		for _, m := range o.value.([]member) {
			d.expandCredential(m.name, m.value, join(path, m.name))
		}
	}
}

// readSecret returns the content of a file without surrounding whitespace. Its errors never quote the content.
func readSecret(path string, getenv func(string) string) (string, error) {
	path, err := CredentialPath(path, getenv)
	if err != nil {
		return "", err
	}
	if info, err := os.Stat(path); err != nil {
		return "", err
	} else if !info.Mode().IsRegular() || info.Size() > maxSecretFile { // a pipe could not be read again on reload
		return "", fmt.Errorf("%s is not a regular file of at most %d bytes", path, maxSecretFile)
	}
	switch value, err := textfile.ReadToken(path); {
	case err != nil:
		return "", err
	case value == "":
		return "", fmt.Errorf("%s is empty", path)
	case !utf8.ValidString(value):
		return "", fmt.Errorf("%s is not valid UTF-8; save the file as UTF-8", path)
	case strings.ContainsFunc(value, unicode.IsControl):
		return "", fmt.Errorf("%s contains several lines or control characters; it must contain only the secret", path)
	default:
		return value, nil
	}
}
