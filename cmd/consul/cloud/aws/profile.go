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
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"

	"github.com/actor-consul/consul/actors/lib/util/textfile"
)

var (
	loneCR = regexp.MustCompile(`\r[^\r\n]`)
	// lateValue matches the line break before a value that starts on the next line. AWS's CLI reads that, but the SDK does not.
	lateValue = regexp.MustCompile(`[=:][ \t]*\r?\n[ \t]+`)

	// These match more than the SDK accepts, in order to find what it has skipped.
	sectionLine  = regexp.MustCompile(`^[^\w#;]*\[\s*(?:profile\s)?([^\]#;]*)`)
	identityLine = regexp.MustCompile(
		`(?i)^[^#;=]*\b(aws_access_key\w*|aws_secret\w*|credential_process|role_arn|sso_session|sso_start_url|login_session)[\s=:"']+[^\s=:"'#;]`)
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
	configFile, credentialsFile := cmp.Or(env("AWS_CONFIG_FILE"), "~/.aws/config"), cmp.Or(env("AWS_SHARED_CREDENTIALS_FILE"), "~/.aws/credentials")
	switch skipped := p.skipped(); {
	case err != nil && missing.Profile != name:
		return fmt.Errorf("cannot use the profile %q: %s; correct or remove that setting in %s or %s",
			name, strings.Join(strings.Fields(err.Error()), " "), configFile, credentialsFile)
	case err != nil && name != "default":
		return fmt.Errorf("no profile %q in %s or %s; its section must be [profile %[1]s] in the first file or [%[1]s] in the second, without quotes, # or ;",
			name, configFile, credentialsFile)
	case !strings.Contains(strings.Join(p.lines(name), ""), p.Credentials.AccessKeyID): // the SDK has missed the next section's start
		return fmt.Errorf("the profile %q would get another section's keys in %s or %s; put each [section] alone on its line",
			name, configFile, credentialsFile)
	case skipped != "":
		return fmt.Errorf("cannot use %s of the profile %q in %s or %s; give the profile one section, without quotes or other text on its line,"+
			" and unindented \"name = value\" lines, with either both keys or neither", skipped, name, configFile, credentialsFile)
	case err != nil && os.Getenv("AWS_PROFILE") != "":
		// The SDK requires the profile to exist if AWS_PROFILE names it, but not if the equivalent AWS_DEFAULT_PROFILE does.
		return errors.Join(os.Setenv("AWS_DEFAULT_PROFILE", name), os.Unsetenv("AWS_PROFILE"))
	}
	return nil
}

// skipped returns a setting that names an identity in the profile's text, if the SDK would use the machine's role regardless.
func (p *profile) skipped() string {
	if p.Credentials.HasKeys() || p.hasSession() || p.CredentialProcess+p.SourceProfileName+p.CredentialSource+p.WebIdentityTokenFile != "" {
		return ""
	}
	text := strings.Join(p.lines(p.Profile), "")
	for line := range strings.Lines(text + lateValue.ReplaceAllString(text, "=")) {
		if m := identityLine.FindStringSubmatch(line); m != nil && (p.RoleARN == "" || !strings.EqualFold(m[1], "role_arn")) {
			return m[1]
		}
	}
	return ""
}

// lines returns the lines of all sections that seem to be meant for a profile.
func (p *profile) lines(name string) (lines []string) {
	section := ""
	for line := range strings.Lines(p.text) {
		if m := sectionLine.FindStringSubmatch(line); m != nil {
			section = strings.Trim(m[1], "\"' \t\r\n")
		} else if section == name {
			lines = append(lines, line)
		}
	}
	return lines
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
	if loneCR.MatchString(text) {
		return "", fmt.Errorf("%s has a line that ends in a lone carriage return; save it with LF or CRLF line endings", path)
	}
	p.text += "[default]\n" + text + "\n" // the section of any lines above the file's first
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		if raw, err := os.ReadFile(path); err == nil && strings.HasPrefix(strings.TrimSpace(string(raw)), text[:1]) { // no byte-order mark
			return path, nil
		}
	}
	copied, err := p.copyOf(text) // the SDK takes only paths, and cannot read a byte-order mark, or a pipe again
	if err != nil {
		return "", fmt.Errorf("%s has a byte-order mark or is a pipe, so it needs a temporary copy: %w;"+
			" save it as UTF-8 without the mark, or set TMPDIR to a writable directory", path, err)
	}
	return copied, nil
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

// options make the SDK read the same files, and run their command in the same way.
func (p *profile) options() []func(*config.LoadOptions) error {
	return []func(*config.LoadOptions) error{
		config.WithSharedConfigFiles([]string{p.configFile}), config.WithSharedCredentialsFiles([]string{p.credentialsFile}),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) { useProcess(o, p.command()) }),
	}
}

// logsIn reports whether the profile assumes a role or uses a login session.
func (p *profile) logsIn() bool { return p.RoleARN != "" || p.hasSession() }

func (p *profile) hasSession() bool {
	return p.SSOSessionName+p.SSOStartURL+p.SSORoleName+p.LoginSession != ""
}

// command returns the credential_process of the profile, or of its last source_profile, as it is written. The SDK removes the quotes at
// both ends, even from `"a b" "c d"`.
func (p *profile) command() string {
	source := &p.SharedConfig
	for source.Source != nil {
		source = source.Source
	}
	for _, line := range p.lines(source.Profile) {
		for _, quote := range []string{`"`, "'"} {
			if quoted := quote + source.CredentialProcess + quote; identityLine.MatchString(line) && strings.Contains(line, quoted) {
				return quoted
			}
		}
	}
	return source.CredentialProcess
}
