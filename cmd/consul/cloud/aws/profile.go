package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

// profile is the selected profile in AWS's shared files. The SDK skips what it cannot read, and continues with the machine's role, so
// load checks the files first.
type profile struct {
	config.SharedConfig
	configFile, credentialsFile string   // the paths for the SDK; empty if there is no such file
	text                        string   // the content of both files
	copies                      []string // temporary files
}

// load reads the profile. Only the default profile may be missing.
func (p *profile) load(ctx context.Context) (err error) {
	selected := env("AWS_PROFILE", "AWS_DEFAULT_PROFILE")
	name := cmp.Or(selected, "default")
	if p.configFile, err = p.read("AWS_CONFIG_FILE", "config", selected); err != nil {
		return err
	}
	if p.credentialsFile, err = p.read("AWS_SHARED_CREDENTIALS_FILE", "credentials", selected); err != nil {
		return err
	}
	p.SharedConfig, err = config.LoadSharedConfigProfile(ctx, name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles, o.CredentialsFiles = []string{p.configFile}, []string{p.credentialsFile}
	})
	p.Profile = name
	missing, _ := errors.AsType[config.SharedConfigProfileNotExistError](err)
	someKey := regexp.MustCompile(`(?m)^\[(profile )?` + regexp.QuoteMeta(name) + `\].*(\n[^\[\n].*|\n)*\naws_(access_key_id|secret_access_key) *= *\S`)
	switch {
	case err == nil && !p.Credentials.HasKeys() && p.RoleARN == "" && someKey.MatchString(p.text): // the other one is empty, for example
		return fmt.Errorf("the profile %q has only one of aws_access_key_id and aws_secret_access_key", name)
	case err == nil:
		return nil
	case missing.Profile != name:
		return fmt.Errorf("cannot use the profile %q: %s", name, strings.Join(strings.Fields(err.Error()), " "))
	case name != "default":
		return fmt.Errorf("no profile %q in %s or %s", name, cmp.Or(env("AWS_CONFIG_FILE"), "~/.aws/config"),
			cmp.Or(env("AWS_SHARED_CREDENTIALS_FILE"), "~/.aws/credentials"))
	case selected != "": // the SDK requires a selected profile to exist
		p.configFile, err = p.copyOf("[default]")
		return err
	}
	return nil
}

// read reads one of the files, and returns the path at which the SDK can read it.
func (p *profile) read(variable, name, selected string) (string, error) {
	path := env(variable)
	if path == "" {
		home, _ := os.UserHomeDir() // services often have none
		if home == "" {
			return "", nil
		}
		path = filepath.Join(home, ".aws", name)
	}
	text, err := textfile.ReadToken(path)
	foreignHome := errors.Is(err, fs.ErrPermission) && env(variable)+selected == "" // a service may inherit another user's HOME
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || foreignHome {
		return "", nil
	}
	if err != nil || text == "" {
		return "", err
	}
	p.text += text + "\n"
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		if raw, err := os.ReadFile(path); err == nil && strings.HasPrefix(strings.TrimSpace(string(raw)), text[:1]) { // no byte-order mark
			return path, nil
		}
	}
	return p.copyOf(text) // the SDK takes only paths, and cannot read a byte-order mark, or a pipe again
}

// copyOf writes a temporary file that only this user can read.
func (p *profile) copyOf(text string) (string, error) {
	f, err := os.CreateTemp("", "consul-aws-")
	if err != nil {
		return "", err
	}
	p.copies = append(p.copies, f.Name())
	_, err = f.WriteString(text)
	return f.Name(), errors.Join(err, f.Close())
}

func (p *profile) removeCopies() {
	for _, path := range p.copies {
		_ = os.Remove(path) // the credentials are usable either way
	}
}

// options make the SDK read the same files.
func (p *profile) options() []func(*config.LoadOptions) error {
	return []func(*config.LoadOptions) error{
		config.WithSharedConfigFiles([]string{p.configFile}), config.WithSharedCredentialsFiles([]string{p.credentialsFile}),
	}
}

// logsIn reports whether the profile assumes a role or uses a login session.
func (p *profile) logsIn() bool {
	return p.RoleARN+p.SSOSessionName+p.SSOStartURL+p.SSORoleName+p.LoginSession != ""
}

// command returns credential_process as it is written. The SDK removes the quotes at both ends, even from `"a b" "c d"`.
func (p *profile) command() string {
	for _, quote := range []string{`"`, "'"} {
		if quoted := quote + p.CredentialProcess + quote; strings.Contains(p.text, quoted) {
			return quoted
		}
	}
	return p.CredentialProcess
}
