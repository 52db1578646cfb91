package s3

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/actor-consul/consul/cmd/consul/cloud/aws"
)

// variables are those that decide about credentials.
var variables = []string{
	"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_SESSION_TOKEN",
	"AWS_PROFILE", "AWS_DEFAULT_PROFILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE",
	"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_WEB_IDENTITY_TOKEN_FILE",
}

// script writes a program that prints credentials, with its arguments as the key, and returns its path.
func script(t *testing.T, name, more string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	text := "#!/bin/sh\nprintf '{\"Version\": 1, \"AccessKeyId\": \"%s\", \"SecretAccessKey\": \"s\"" + more + "}' \"ran$(printf '<%s>' \"$@\")\"\n"
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestCredentials checks where the keys come from.
func TestCredentials(t *testing.T) {
	pair := map[string]string{"AWS_ACCESS_KEY_ID": "e", "AWS_SECRET_ACCESS_KEY": "s\r"}
	const keys = "aws_access_key_id = file\r\naws_secret_access_key = s\r\n"
	plain, spaced := script(t, "credentials", ""), script(t, "my credentials", "")
	later := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	for name, tt := range map[string]struct {
		cfg         Config
		env         map[string]string
		file, other string // the credentials file and the configuration file
		want        string // the access key ID, or a part of the error
	}{
		"configuration":        {Config{AccessKeyID: "c", SecretAccessKey: "s"}, pair, "[default]\n" + keys, "", "c"},
		"environment":          {Config{}, pair, "[default]\n" + keys, "", "e"},
		"half an environment":  {Config{}, map[string]string{"AWS_ACCESS_KEY_ID": "e"}, "[default]\n" + keys, "", "the environment has only one of"},
		"file":                 {Config{}, nil, "[default]\r\n" + keys, "", "file"},
		"file with a mark":     {Config{}, nil, "\ufeff[default] # mine\r\n" + keys + "region = x ; y\n", "", "file"},
		"profile":              {Config{}, map[string]string{"AWS_PROFILE": "backup\r"}, "[default]\nregion=x\n[backup]\n" + keys, "", "file"},
		"older variable":       {Config{}, map[string]string{"AWS_DEFAULT_PROFILE": "backup"}, "[backup]\n" + keys, "", "file"},
		"configuration file":   {Config{}, map[string]string{"AWS_PROFILE": "backup"}, "", "[profile backup]\n" + keys, "file"},
		"profile with a space": {Config{}, map[string]string{"AWS_PROFILE": "my backup"}, "", "[profile my backup]\n" + keys, "file"},
		"both files":           {Config{}, nil, "[default]\n" + keys, "[default]\naws_access_key_id=x\naws_secret_access_key=y\naws_session_token=z", "file"},
		"no such profile":      {Config{}, map[string]string{"AWS_PROFILE": "nope"}, "[default]\n" + keys, "", `no profile "nope" in `},
		"half":                 {Config{AccessKeyID: "c"}, nil, "", "", "only one of access_key_id and secret_access_key"},
		"half a profile":       {Config{}, nil, "[default]\naws_access_key_id=x", "[default]\n" + keys, "partial credentials"},
		"empty profile":        {Config{}, nil, "[default]\nregion = x\n", "", "has no keys and no credential_process"},
		"a role":               {Config{}, nil, "[default]\nrole_arn = x\n", "", "needs the role of this machine"},
		"nothing":              {Config{}, nil, "", "", `no S3 credentials: the profile "default" does not exist`},
		"process":              {Config{}, nil, "[default]\ncredential_process = " + plain + "\r\n", "", "ran<>"},
		"process, quoted":      {Config{}, nil, "[default]\ncredential_process = \"" + spaced + "\"\n", "", "ran<>"},
		"process, arguments":   {Config{}, nil, "[default]\ncredential_process = '" + spaced + "' --role \"a b\" 'c d' e\\ f \"\"\n", "", "ran<--role><a b><c d><e f><>"},
		"process, escaped":     {Config{}, nil, "", "[default]\ncredential_process = " + strings.ReplaceAll(spaced, " ", `\ `) + " $HOME;x\n", "ran<$HOME;x>"},
		"process, open quote":  {Config{}, nil, "[default]\ncredential_process = \"" + spaced + "\n", "", "unterminated quote in the command line"},
		"process, missing":     {Config{}, nil, "[default]\ncredential_process = /nowhere/x\n", "", "credential_process /nowhere/x: "},
		"process, no answer":   {Config{}, nil, "[default]\ncredential_process = echo s3cret\n", "", "the output is not of the form"},
		"process, fails":       {Config{}, nil, "[default]\ncredential_process = sh -c 'echo log in first >&2; exit 3'\n", "", "exit status 3 log in first"},
		"process, ends later":  {Config{}, nil, "[default]\ncredential_process = " + script(t, "c", `, "Expiration": "`+later+`"`) + "\n", "", "ran<>"},
		"process, ended":       {Config{}, nil, "[default]\ncredential_process = " + script(t, "c", `, "Expiration": "2020-01-01T00:00:00Z"`) + "\n", "", "credentials expired at 2020-01-01"},
	} {
		t.Run(name, func(t *testing.T) {
			if strings.HasPrefix(name, "process") && runtime.GOOS == "windows" {
				t.Skip("the scripts need a POSIX shell")
			}
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			for _, key := range variables {
				t.Setenv(key, tt.env[key])
			}
			for key, text := range map[string]string{"AWS_SHARED_CREDENTIALS_FILE": tt.file, "AWS_CONFIG_FILE": tt.other} {
				path := filepath.Join(t.TempDir(), "file")
				t.Setenv(key, path)
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			keys, err := findCredentials(&tt.cfg)
			if err != nil {
				if !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "s3cret") {
					t.Errorf("error %v, want %q", err, tt.want)
				}
				return
			}
			if v, err := keys.GetWithContext(nil); err != nil || v.AccessKeyID != tt.want || v.SecretAccessKey != "s" {
				t.Errorf("the keys are %q and %q, %v; want %q", v.AccessKeyID, v.SecretAccessKey, err, tt.want)
			}
		})
	}
}

// TestCredentialsRemedy checks that an error advises setting keys only if there are none.
func TestCredentialsRemedy(t *testing.T) {
	const keys, setKeys = "aws_access_key_id = file\naws_secret_access_key = s\n", "set access_key_id and secret_access_key"
	for name, tt := range map[string]struct{ file, want string }{
		"quoted name":     {"[profile \"my backup\"]\n" + keys, "must be [profile my backup] in the first file or [my backup] in the second, without quotes"},
		"invalid setting": {"[profile my backup]\nretry_mode = legacy\n" + keys, "legacy; correct or remove that setting in "},
		"no keys":         {"[profile my backup]\nregion = x\n", setKeys},
		"machine's role":  {"[profile my backup]\nrole_arn = r\n", setKeys},
	} {
		t.Run(name, func(t *testing.T) {
			for _, key := range variables {
				t.Setenv(key, "")
			}
			path := filepath.Join(t.TempDir(), "config")
			if err := os.WriteFile(path, []byte(tt.file), 0o600); err != nil {
				t.Fatal(err)
			}
			t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
			t.Setenv("AWS_PROFILE", "my backup")
			t.Setenv("AWS_CONFIG_FILE", path)
			t.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
			_, err := findCredentials(&Config{})
			if err == nil || !strings.Contains(err.Error(), tt.want) || tt.want != setKeys && strings.Contains(err.Error(), setKeys) {
				t.Errorf("error %v, want only the remedy %q", err, tt.want)
			}
		})
	}
}

// TestRenewal checks when the credentials are retrieved again.
func TestRenewal(t *testing.T) {
	for _, tt := range []struct {
		keys aws.Credentials
		want bool
	}{
		{aws.Credentials{}, true},
		{aws.Credentials{AccessKeyID: "id", SecretAccessKey: "s"}, false},
		{aws.Credentials{AccessKeyID: "id", SecretAccessKey: "s", CanExpire: true, Expires: time.Now().Add(time.Hour)}, false},
		{aws.Credentials{AccessKeyID: "id", SecretAccessKey: "s", CanExpire: true, Expires: time.Now().Add(time.Minute)}, true},
	} {
		if got := (&localKeys{keys: tt.keys}).IsExpired(); got != tt.want {
			t.Errorf("%+v: expired %v", tt.keys, got)
		}
	}
}
