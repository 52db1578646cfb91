package aws

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// TestMain keeps the tests away from AWS and metadata services: a request to any address but loopback goes to a proxy, and fails them.
func TestMain(m *testing.M) {
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		log.Fatalf("a test tried to connect to %s, which is not a mock", r.Host)
	}))
	defer proxy.Close()
	for key, value := range map[string]string{"HTTP_PROXY": proxy.URL, "HTTPS_PROXY": proxy.URL, "NO_PROXY": "localhost"} {
		os.Setenv(key, value)
		os.Setenv(strings.ToLower(key), value)
	}
	m.Run()
}

// mockAWS serves the metadata of an instance and a container, and STS. An assumed role's key names the source of its credentials.
func mockAWS(w http.ResponseWriter, r *http.Request) {
	switch action := r.FormValue("Action"); {
	case r.FormValue("RoleArn") == "denied":
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>no\nhush</Message></Error></ErrorResponse>")
	case action != "":
		_, signer, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		signer, _, _ = strings.Cut(signer, "/")
		fmt.Fprintf(w, `<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%[2]s as %[3]s</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			<SessionToken>t</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
			action, signer+r.FormValue("WebIdentityToken"), r.FormValue("RoleArn"))
	case r.URL.Path == "/federation/credentials":
		fmt.Fprintf(w, `{"roleCredentials":{"accessKeyId":"sso as %s","secretAccessKey":"s","sessionToken":"t","expiration":4070908800000}}`,
			r.FormValue("role_name"))
	case strings.HasSuffix(r.URL.Path, "/machine") || r.URL.Path == "/container":
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Expiration":"2099-01-01T00:00:00Z"}`, path.Base(r.URL.Path))
	default:
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
		fmt.Fprint(w, "machine")
	}
}

// setUp replaces the developer's AWS settings, and points the metadata service and all other services at a mock. variables are
// KEY=VALUE pairs, in which MOCK stands for the mock's URL, and TOKEN for a file with a web identity token.
func setUp(t *testing.T, mock http.HandlerFunc, variables, credentialsFile string) {
	t.Helper()
	server := httptest.NewServer(mock)
	t.Cleanup(server.Close)
	for _, variable := range os.Environ() {
		if key, _, _ := strings.Cut(variable, "="); strings.HasPrefix(key, "AWS_") {
			t.Setenv(key, "")
		}
	}
	t.Setenv("AWS_DEFAULT_PROFILE", "") // load may set it
	home := t.TempDir()
	for name, text := range map[string]string{
		"token": "pod", ".aws/credentials": credentialsFile,
		fmt.Sprintf(".aws/sso/cache/%x.json", sha1.Sum([]byte("start"))): `{"accessToken":"t","expiresAt":"2099-01-01T00:00:00Z"}`,
	} {
		file := filepath.Join(home, name)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	for variable := range strings.FieldsSeq("AWS_EC2_METADATA_SERVICE_ENDPOINT=MOCK AWS_ENDPOINT_URL_STS=MOCK AWS_ENDPOINT_URL_SSO=MOCK " + variables) {
		key, value, _ := strings.Cut(variable, "=")
		t.Setenv(key, strings.NewReplacer("MOCK", server.URL, "TOKEN", filepath.Join(home, "token"), "HOME", home).Replace(value))
	}
}

// TestKeysNeverChangeIdentity checks that the machine's role is used only if nothing names another identity.
func TestKeysNeverChangeIdentity(t *testing.T) {
	const (
		pod = "AWS_WEB_IDENTITY_TOKEN_FILE=TOKEN AWS_ROLE_ARN=web "
		sso = "sso_start_url = start\nsso_region = r\nsso_account_id = 1\nsso_role_name = r\n"
	)
	const keys = "aws_access_key_id = file\naws_secret_access_key = s\n"
	for name, tt := range map[string]struct {
		env, file string
		key, err  string
	}{
		"no metadata":                {env: "AWS_EC2_METADATA_DISABLED=true", err: "AWS_EC2_METADATA_DISABLED"},
		"container without metadata": {env: "AWS_EC2_METADATA_DISABLED=true AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/container", key: "container"},
		"failing container":          {env: "AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/other", err: "failed to load credentials"},
		"pod":                        {env: pod, key: "pod as web"},
		"failing pod":                {env: pod + "AWS_ROLE_ARN=denied", err: "AccessDenied: no"},
		"keys in a pod":              {env: pod, file: "[default]\n" + keys, key: "file"},
		"role in a pod":              {env: pod, file: "[b]\n" + keys + "[default]\nrole_arn = r\nsource_profile = b\n", key: "file as r"},
		"region in a pod":            {env: pod + "AWS_PROFILE=p", file: "[p]\nregion = x\n", key: "pod as web"},
		"denied role":                {file: "[default]\nrole_arn = denied\ncredential_source = Ec2InstanceMetadata\n", err: "AccessDenied: no"},
		"misspelt source":            {file: "[default]\nrole_arn = r\nsource_profile = b\n", err: "failed to load assume role r"},
		"misspelt older variable":    {env: "AWS_DEFAULT_PROFILE=q", err: `no profile "q"`},
		"source prints a secret":     {file: "[b]\ncredential_process = echo hush\n[default]\nrole_arn = r\nsource_profile = b\n", err: "not of the form"},
		"SSO":                        {file: "[default]\n" + sso, key: "sso as r"},
		"unreadable file":            {env: "AWS_SHARED_CREDENTIALS_FILE=HOME", err: "read "},
		"byte-order mark":            {file: "\ufeff[default]\n" + keys, key: "file"},
		"empty secret":               {file: "[default]\naws_access_key_id = x\naws_secret_access_key =\n", err: "either both keys or neither"},
		"empty keys":                 {file: "[default]\naws_access_key_id =\naws_secret_access_key =\n[p]\n" + keys, key: "machine"},
		"invalid CA bundle":          {env: "AWS_CA_BUNDLE=TOKEN", err: "failed to load custom CA bundle"},
		"nothing":                    {key: "machine"},
		"only a region":              {env: "AWS_PROFILE=p", file: "[p]\nregion = x\n", key: "machine"},
		"only other profiles":        {file: "[p]\n" + keys, key: "machine"},
		"default is named":           {env: "AWS_PROFILE=default", key: "machine"},
		"keys":                       {env: "AWS_PROFILE=p", file: "[p]\n" + keys, key: "file"},
		"role":                       {env: "AWS_PROFILE=p", file: "[b]\n" + keys + "[p]\nrole_arn = r\nsource_profile = b\n", key: "file as r"},
		"role in the default":        {file: "[default]\nrole_arn = r\ncredential_source = Ec2InstanceMetadata\n", key: "machine as r"},
		"role beside keys":           {env: "AWS_DEFAULT_PROFILE=p", file: "[p]\nrole_arn = r\nsource_profile = p\n" + keys, key: "file as r"},
		"role with colons":           {file: "[default]\nrole_arn: arn:aws:iam::1:role/r\n", key: "machine as arn:aws:iam::1:role/r"},
		"indented role":              {file: "[default]\n  region = x\n  role_arn = r\n", key: "machine as r"},
		"nested setting":             {file: "[default]\ns3 =\n  role_arn = r\n" + keys, key: "file"},
		"misspelt profile":           {env: "AWS_PROFILE=q", file: "[p]\n" + keys, err: `no profile "q"`},
		"failing process":            {file: "[default]\ncredential_process = /nowhere/x\n", err: "credential_process"},
		"incomplete SSO":             {file: "[default]\nsso_session = s\n", err: "failed to find SSO session"},
		"half a profile":             {file: "[default]\naws_access_key_id = x\n", err: "partial credentials"},
		"half of an environment":     {env: "AWS_ACCESS_KEY_ID=e", err: "has only one of"},
	} {
		t.Run(name, func(t *testing.T) {
			setUp(t, mockAWS, tt.env, tt.file)
			temporary := t.TempDir()
			t.Setenv("TMPDIR", temporary)
			got, err := Given(t.Context(), "r", "", "", "")
			text := fmt.Sprint(err)
			if got.AccessKeyID != tt.key || !strings.Contains(text, cmp.Or(tt.err, "<nil>")) || strings.Contains(text, "hush") {
				t.Errorf("got key %q and error %v, want %q and %q", got.AccessKeyID, err, tt.key, tt.err)
			}
			if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
				t.Errorf("temporary files are left: %v, %v", left, err)
			}
		})
	}
}

// lookUp returns the access key ID or the error that Given returns with a config file and a credentials file.
func lookUp(t *testing.T, variables, configFile, credentialsFile string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(configFile), 0o600); err != nil {
		t.Fatal(err)
	}
	setUp(t, mockAWS, variables, credentialsFile)
	t.Setenv("AWS_CONFIG_FILE", path)
	keys, err := Given(t.Context(), "r", "", "", "")
	if err != nil {
		return err.Error()
	}
	return "key " + keys.AccessKeyID + "."
}

// TestSkippedSettings checks that the machine's role never replaces an identity that the SDK cannot read.
func TestSkippedSettings(t *testing.T) {
	const (
		keys             = "aws_access_key_id = hush\naws_secret_access_key = hush\n"
		skipped, machine = `cannot use aws_access_key_id of the profile "default"`, "key machine."
	)
	for name, tt := range map[string]struct{ config, credentials, want string }{
		"UTF-16 without a mark":   {"", strings.Join(strings.Split("[default]\n"+keys, ""), "\x00") + "\x00", "save it as UTF-8"},
		"carriage returns":        {"", strings.ReplaceAll("[default]\n"+keys, "\n", "\r"), "with LF or CRLF line endings"},
		"quoted section":          {"[profile \"default\"]\n" + keys, "", skipped},
		"text after the section":  {"", "[default] mine\n" + keys, skipped},
		"text after the next one": {"", "[default]\n[p] mine\n" + keys, "would get another section's keys"},
		"unclosed section":        {"", "[default\n" + keys, skipped},
		"no section":              {"[profile p]\n", keys, skipped},
		"the other file's form":   {"", "[profile default]\n" + keys, skipped},
		"a mark inside":           {"", "[p]\n\ufeff[default]\n" + keys, skipped},
		"replaced section":        {"[default]\n" + keys + "[profile default]\nregion = x\n", "", skipped},
		"nested keys":             {"[default]\nregion =\n  aws_access_key_id = hush\n  aws_secret_access_key = hush\n", "", skipped},
		"half, with colons":       {"", "[default]\n  aws_access_key_id: hush\n  aws_secret_access_key:\n", skipped},
		"half, beside a role":     {"", "[default]\nrole_arn = r\naws_access_key_id = hush\naws_secret_access_key =\n", skipped},
		"values on the next line": {"", "[default]\n" + strings.ReplaceAll(keys, "= ", "=\n  "), skipped},
		"no equals sign":          {"", "[default]\n" + strings.ReplaceAll(keys, "=", ""), skipped},
		"shell syntax":            {"", "[default]\nexport AWS_SECRET_ACCESS_KEY=\"hush\"\n", "cannot use AWS_SECRET_ACCESS_KEY"},
		"command":                 {"[profile 'default']\ncredential_process = /hush\n", "", "cannot use credential_process"},
		"role":                    {"[default] mine\nrole_arn = r\n", "", "cannot use role_arn"},
		"SSO":                     {"[default] mine\nsso_session = s\n", "", "cannot use sso_session"},

		"only a region":        {"[default]\r\nregion = x # aws_access_key_id = a\r\n", "", machine},
		"other profiles":       {"[default]\n[profile \"a b\"]\n" + keys, "[default-2]\n" + keys + "[my default]\n" + keys, machine},
		"comments":             {"", "[default]\n# aws_access_key_id = a\n  ;aws_secret_access_key = s\n#credential_process = x\n", machine},
		"commented section":    {"", "[p]\n# [default]\n" + keys, machine},
		"empty values":         {"", "[default]\r\naws_access_key_id = \"\"\r\naws_secret_access_key = # none\r\ncredential_process =\r\n", machine},
		"nested settings":      {"[default]\ns3 =\n  max_queue_size = 5\ncredential_process =\n  # none\n", "", machine},
		"SSO session's name":   {"[sso-session default]\nsso_start_url = start\n", "", machine},
		"keys in another file": {"[profile \"default\"]\n" + keys, "[default]\naws_access_key_id = file\naws_secret_access_key = s\n", "key file."},
	} {
		t.Run(name, func(t *testing.T) {
			if got := lookUp(t, "", tt.config, tt.credentials); !strings.Contains(got, tt.want) || strings.Contains(got, "hush") {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestWithoutTemporaryDirectory(t *testing.T) {
	const keys = "aws_access_key_id = file\naws_secret_access_key = s\n"
	for name, tt := range map[string]struct{ env, file, want string }{
		"keys":                  {"", "[default]\n" + keys, "key file."},
		"default is named":      {"AWS_PROFILE=default", "", "key machine."},
		"default is preferred":  {"AWS_PROFILE=default AWS_DEFAULT_PROFILE=p", "[p]\n" + keys, "key machine."},
		"default in a pod":      {"AWS_PROFILE=default AWS_WEB_IDENTITY_TOKEN_FILE=TOKEN AWS_ROLE_ARN=web", "", "key pod as web."},
		"a mark needs the copy": {"", "\ufeff[default]\n" + keys, "save it as UTF-8 without the mark"},
	} {
		t.Run(name, func(t *testing.T) {
			setUp(t, mockAWS, tt.env+" TMPDIR=HOME/none TMP=HOME/none", tt.file)
			for range 2 { // the first lookup must not change the second one's identity
				if got, err := Given(t.Context(), "r", "", "", ""); !strings.Contains(fmt.Sprintf("key %s. %v", got.AccessKeyID, err), tt.want) {
					t.Errorf("got key %q and error %v, want %q", got.AccessKeyID, err, tt.want)
				}
			}
		})
	}
}

func TestBlankKeysInEnvironment(t *testing.T) {
	setUp(t, mockAWS, "", "")
	t.Setenv("AWS_ACCESS_KEY_ID", "\r")
	t.Setenv("AWS_SECRET_ACCESS_KEY", " ")
	if got, err := Given(t.Context(), "r", "", "", ""); got.AccessKeyID != "machine" {
		t.Errorf("got key %q and error %v, want the machine's", got.AccessKeyID, err)
	}
}

func TestInvalidVariableHasRemedy(t *testing.T) {
	if got := lookUp(t, "AWS_RETRY_MODE=legacy", "", ""); !strings.Contains(got, "legacy; correct or remove that setting in the AWS_* variables") {
		t.Errorf("got %q", got)
	}
}

func TestProcess(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the script needs a POSIX shell")
	}
	// The script prints 200 kB to the file descriptor in its second argument, if any, and its first argument as the key.
	script := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(script, []byte(`#!/bin/sh
[ -z "$2" ] || printf '%200000s' '' >&$2
[ "$1" != fail ] || { echo log in first >&2; exit 3; }
echo "{\"Version\": 1, \"AccessKeyId\": \"$1\", \"SecretAccessKey\": \"s\"}"
`), 0o700); err != nil {
		t.Fatal(err)
	}
	const role = "role_arn = r\nsource_profile = b\n[profile b]\n"
	for name, tt := range map[string]struct{ profile, want string }{
		"quoted elsewhere":    {"credential_process = SCRIPT a\n# credential_process = 'SCRIPT a'\n[profile b]\ncredential_process = \"SCRIPT a\"", "key a."},
		"long output":         {"credential_process = SCRIPT a 1", "the output exceeds 64 KiB"},
		"long log":            {"credential_process = SCRIPT a 2", "key a."},
		"long log of failure": {"credential_process = SCRIPT fail 2", "exit status 3 log in first"},
		"source":              {role + `credential_process = "SCRIPT" "$a"`, "key $a as r."},
		"source of a source":  {role + "role_arn = q\nsource_profile = c\n[profile c]\ncredential_process = SCRIPT a", "key a as q as r."},
		"long source output":  {role + "credential_process = SCRIPT a 1", "the output exceeds 64 KiB"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := lookUp(t, "", "[default]\n"+strings.ReplaceAll(tt.profile, "SCRIPT", script), ""); !strings.Contains(got, tt.want) {
				t.Errorf("got %.300q, want %q", got, tt.want)
			}
		})
	}
}

func TestLocalKeysQueryNoMetadata(t *testing.T) {
	const container = "AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/container"
	for name, tt := range map[string]struct{ env, file, want string }{
		"instance":              {"", "", "has no keys"},
		"container":             {container, "", "has no keys"},
		"role":                  {"", "[default]\nrole_arn = r\n", "needs the role of this machine"},
		"role from a container": {container, "[default]\nrole_arn = r\ncredential_source = EcsContainer\n", "needs the role of this machine"},
		"role from keys": {
			"AWS_DEFAULTS_MODE=auto", "[default]\nrole_arn = r\nsource_profile = b\n[b]\naws_access_key_id = file\naws_secret_access_key = s\n", "file as r",
		},
	} {
		t.Run(name, func(t *testing.T) {
			setUp(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodPost {
					t.Errorf("requested %s", r.URL)
				}
				mockAWS(w, r)
			}, tt.env, tt.file)
			if got, err := LocalKeys(t.Context(), "r"); !strings.Contains(fmt.Sprint(got.AccessKeyID, err), tt.want) {
				t.Errorf("got key %q and error %v, want %q", got.AccessKeyID, err, tt.want)
			}
		})
	}
}

func TestCredentialsDoNotFollowRedirects(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the other server received %s", r.URL) }))
	defer other.Close()
	for name, variables := range map[string]string{
		"instance":  "",
		"container": "AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK AWS_CONTAINER_AUTHORIZATION_TOKEN=hush",
		"pod":       "AWS_WEB_IDENTITY_TOKEN_FILE=TOKEN AWS_ROLE_ARN=web",
	} {
		t.Run(name, func(t *testing.T) {
			var redirected atomic.Bool
			setUp(t, func(w http.ResponseWriter, r *http.Request) {
				redirected.Store(true)
				http.Redirect(w, r, other.URL, http.StatusTemporaryRedirect)
			}, variables, "")
			if _, err := Given(t.Context(), "r", "", "", ""); err == nil || !redirected.Load() {
				t.Errorf("got the error %v; redirected: %v", err, redirected.Load())
			}
		})
	}
}

func TestOutputTail(t *testing.T) {
	var tail outputTail
	fmt.Fprint(&tail, "first")
	want := strings.Repeat("x", maxOutput-4) + "last"
	if fmt.Fprint(&tail, want); string(tail) != want {
		t.Errorf("kept %d bytes that start with %.10q, want the last %d", len(tail), tail, maxOutput)
	}
}

func TestSplitCommandOnWindows(t *testing.T) {
	got, err := splitCommand(`"C:\Program Files\get it.exe" --name it's C:\x\`, true)
	if want := []string{`C:\Program Files\get it.exe`, "--name", "it's", `C:\x\`}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}
