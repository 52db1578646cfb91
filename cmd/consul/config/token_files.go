package config

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/lazyregexp"
)

// Token files are read while their source is decoded, so an unusable one is an error in that source: a file in service_dirs is then
// skipped. Later steps see only a token, and the types of the HTTP API have no field for a file.

// variable matches a token that is, as a whole, ${NAME}, $(command), {{ template }}, $NAME or %NAME%. A token need not be a UUID, so
// other uses of these characters are valid.
var variable = lazyregexp.New(`^\s*(\$\{.+\}|\$\(.+\)|\{\{.+\}\}|\$[A-Z_][A-Z0-9_]*|%[A-Z_][A-Z0-9_]*%)\s*$`)

// unexpandedText is the error for such a token. It omits the value, since ${NAME:-default} can contain a secret.
const unexpandedText = "looks like a variable, but configuration files do not expand variables; save the token in a file, and set %s to its path"

// secrets resolves the token files and systemd credentials in a key's value, before the value is converted.
func (d *decoder) secrets(key *Key, m member, path string) {
	objects, _ := blocks(m.value)
	switch {
	case key.Kind == Services:
		for _, service := range objects {
			d.token(service, path)
			d.sidecarSecrets(service, path+".connect.sidecar_service")
		}
	case key.Kind == Checks:
		for _, check := range objects {
			d.token(check, path)
		}
	case key.Path == "watches":
		for _, watch := range objects {
			d.token(watch, path)
			watch.remove("token_file")
		}
	case key.Path == "connect.ca_config":
		d.expandCredentials(objects, path)
	case key.Path != "agent_ca.cert_file" && key.Path != "agent_ca.key_file": // only a new cluster needs these
		d.expandCredential(key.Path, m.value, path)
	}
}

// sidecarSecrets is secrets for a service's sidecar, which the decoder does not enter.
func (d *decoder) sidecarSecrets(service *node, path string) {
	for _, connect := range service.children("connect") {
		for _, sidecar := range connect.children("sidecar_service") {
			d.token(sidecar, path)
			sidecar.remove("token_file")
			checks := slices.Concat(sidecar.children("check"), sidecar.children("checks"))
			d.expandCredentials(checks, path+".check")
			for _, check := range checks {
				if file := check.remove("token_file"); file != nil {
					d.bad(file.line, "%s: its check is registered with the sidecar's token; set token_file on the sidecar", path)
				}
			}
		}
	}
}

// token checks a definition's token, or sets it to the content of its token_file. The path stands in for a file that is not read.
func (d *decoder) token(definition *node, path string) {
	if d.host.IgnoreTokens {
		definition.remove("token")
		definition.remove("token_file")
	}
	token, file := definition.last("token"), definition.last("token_file")
	if file == nil {
		isBlankFile := func(m member) bool { return keyname.Equal(m.name, "token_file") && m.value.value == "" }
		switch {
		case token != nil && variable().MatchString(fmt.Sprint(token.value)):
			d.bad(token.line, "%s.token "+unexpandedText, path, "token_file")
		case token == nil && slices.ContainsFunc(definition.value.([]member), isBlankFile):
			d.bad(definition.line, "%s.token_file is empty; set it to a path, or remove it to use the agent's default token", path)
		}
		return
	}
	name, isText := file.value.(string)
	switch {
	case !isText:
		d.bad(file.line, "%s.token_file must be one path", path)
		definition.remove("token_file")
		return
	case token != nil:
		d.bad(file.line, "%s.token_file cannot be combined with token; remove one of them", path)
		return
	}
	value := name
	if !d.host.SkipSecretFiles {
		switch read, err := readSecret(name, d.host.Getenv); {
		case err == nil:
			value = read
		case anyUUID().MatchString(name): // the error would quote it
			d.bad(file.line, "%s.token_file must be a path, not the token itself; save the token in a file", path)
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission), errors.Is(err, errNoCredentials):
			d.unusable(file.line, path+".token_file", err)
		default: // no other user could use its content
			d.bad(file.line, "%s.token_file cannot be used: %s", path, err)
		}
	}
	definition.remove("token") // an empty one
	definition.value = append(definition.value.([]member), member{name: "token", line: file.line, value: &node{line: file.line, value: value}})
}

// unusable reports a secret's file that this process cannot use.
func (d *decoder) unusable(line int, path string, err error) {
	if d.host.Validating {
		d.warn(line, "%s cannot be used by this user on this machine: %s", path, err)
	} else {
		d.bad(line, "%s cannot be used: %s", path, err)
	}
}

// last returns the last value of an object's key that is not blank, or nil.
func (n *node) last(name string) (found *node) {
	for _, m := range n.value.([]member) {
		if keyname.Equal(m.name, name) && !m.value.isBlank() {
			found = m.value
		}
	}
	return found
}

// remove deletes a key from an object, and returns its last value.
func (n *node) remove(name string) *node {
	found := n.last(name)
	n.value = slices.DeleteFunc(n.value.([]member), func(m member) bool { return keyname.Equal(m.name, name) })
	return found
}

// children returns the blocks with a name in an object.
func (n *node) children(name string) (all []*node) {
	for _, m := range n.value.([]member) {
		if objects, _ := blocks(m.value); keyname.Equal(m.name, name) {
			all = append(all, objects...)
		}
	}
	return all
}
