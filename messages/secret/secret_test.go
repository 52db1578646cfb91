package secret_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/secret"
	"github.com/actor-consul/consul/messages/wire"
)

const marker = "s3cr3t"

// printed returns a value in all forms that fmt, JSON, slog and zap give it.
func printed(t *testing.T, value any) string {
	t.Helper()
	var out bytes.Buffer
	for _, verb := range "vsqxXdcUeftbo" {
		for _, flag := range []string{"", "+", "#", "-20", ".9"} {
			fmt.Fprintf(&out, "%"+flag+string(verb)+"\n", value)
		}
	}
	if err := json.NewEncoder(&out).Encode(value); err != nil {
		t.Errorf("%T: %v", value, err)
	}
	slog.New(slog.NewTextHandler(&out, nil)).Info("", "value", value)
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", value)
	log := zap.New(zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(&out), zap.DebugLevel))
	log.Info("", zap.Any("any", value), zap.Reflect("reflect", value))
	return out.String()
}

func TestPrintsHidden(t *testing.T) {
	address := "https://u:" + marker + "@host/path?key=" + marker
	header := map[string][]string{"X-Key": {marker}}
	check := messages.CheckDefinition{Run: &wire.CheckType{HTTP: address, Header: header, Body: marker, ScriptArgs: []string{"curl", marker}}}
	values := []any{
		secret.Text(marker), secret.URL(address), secret.Headers(header), secret.Args{"curl", marker},
		&wire.IssuedCert{PrivateKeyPEM: marker}, wire.CAConsulProviderState{PrivateKey: marker},
		messages.SetAgentToken{Secret: marker}, messages.ChangeKeyring{Key: marker}, messages.FireEvent{Token: marker},
		messages.NewAgentTokens(map[messages.TokenUse]string{messages.TokenForAgent: marker}),
		messages.ACLConfig{InitialManagement: marker, FirstTokens: []wire.ACLToken{{SecretID: marker}}},
		messages.EncryptConfig{EncryptKey: marker}, messages.UIConfig{Secret: []byte(marker)},
		messages.MetricsProxy{BaseURL: address, Headers: map[string]string{"X-Key": marker}},
		&messages.Reconfigure{Tokens: map[messages.TokenUse]string{messages.TokenForAgent: marker}},
		&messages.RegisterService{Token: marker, Checks: []messages.CheckDefinition{check}}, &messages.RegisterCheck{Token: marker, CheckDefinition: check},
		&messages.Watch{Query: map[string]any{"token": marker}, Script: marker, Args: []string{"curl", marker}},
		&messages.WatchRequest{URL: address, Header: header},
	}
	for _, value := range values {
		for _, holder := range []any{value, []any{value}, map[string]any{"k": value}, &struct{ V any }{value}} {
			if text := printed(t, holder); strings.Contains(text, marker) || strings.Contains(text, fmt.Sprintf("%x", marker)) {
				t.Errorf("a %T in a %T is printed:\n%.2000s", value, holder, text)
			}
		}
	}
	if !strings.Contains(printed(t, marker), marker) {
		t.Error("a plain string is not printed, so this test shows nothing")
	}
}

// TestFormatsKeepTheValue checks that msgpack encodes a Text like a string, and that JSON input fills it.
func TestFormatsKeepTheValue(t *testing.T) {
	type (
		plain struct{ Key string }
		typed struct{ Key secret.Text }
	)
	want, _ := wire.Encode(0, &plain{marker})
	got, err := wire.Encode(0, &typed{marker})
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("msgpack is %q, %v; want %q", got, err, want)
	}
	var decoded, byLibrary, fromJSON typed
	err = errors.Join(
		wire.Decode(want[1:], len(want), &decoded), wire.NewDecoder(bytes.NewReader(want[1:])).Decode(&byLibrary),
		json.Unmarshal([]byte(`{"Key":"`+marker+`"}`), &fromJSON),
	)
	if err != nil || decoded.Key != marker || byLibrary.Key != marker || fromJSON.Key != marker {
		t.Errorf("decoded %q, %q and %q, %v", decoded.Key.Reveal(), byLibrary.Key.Reveal(), fromJSON.Key.Reveal(), err)
	}
	cert := &wire.IssuedCert{SerialNumber: "1", CertPEM: "c", PrivateKeyPEM: marker, Service: "web"}
	hidden, _ := json.Marshal(cert)
	if shown, _ := json.Marshal(cert.RevealKey()); string(shown) != strings.Replace(string(hidden), secret.Hidden, marker, 1) {
		t.Errorf("the certificate is %s with its key, and %s without", shown, hidden)
	}
}

func TestHideURL(t *testing.T) {
	for address, want := range map[string]string{
		"":                                "",
		"http://host:80/a@b":              "http://host:80/a@b",
		"http://u:p@host/a":               "http://hidden@host/a",
		"https://token@host":              "https://hidden@host",
		"http://u:p@ss@host/":             "http://hidden@host/",
		"http://u:p/s?s#s@host/":          "http://hidden@host/",
		"http://u:p%zz@host/":             "http://hidden@host/",
		"u:p@host/a":                      "hidden@host/a",
		"u:p://x@host":                    "hidden@host",
		"http://host/?a=1&token&c2Vj==#f": "http://host/?a=hidden&hidden&hidden#hidden",
		"http://host/?mail=a@b":           "http://host/?mail=hidden",
	} {
		if got := secret.HideURL(address); got != want || secret.HideURL(got) != want {
			t.Errorf("%q becomes %q, want %q", address, got, want)
		}
	}
}

func TestURLError(t *testing.T) {
	_, invalid := url.Parse("http://u:" + marker + "/x@host/") //nolint:staticcheck // the URL is invalid on purpose
	refused := errors.New("refused")
	failed := &url.Error{Op: "Get", URL: "http://host/?key=" + marker, Err: refused}
	for _, err := range []error{invalid, failed} {
		if text := secret.URLError(err).Error(); strings.Contains(text, marker) || !strings.Contains(text, "host") {
			t.Errorf("the error is %s", text)
		}
	}
	if !errors.Is(secret.URLError(failed), refused) || secret.URLError(nil) != nil {
		t.Error("the cause has changed")
	}
}

func TestHide(t *testing.T) {
	type value struct {
		Name, PEM, Link string
		At              time.Time
		Unset           secret.Text
		Tagged          []string `secret:"text"`
		Free            map[string]any
		Entry           api.ConfigEntry
	}
	build := func(s string, pem string) *value {
		return &value{
			Name: "web", PEM: pem, Link: "https://" + s + "@host/?page=1", At: time.Unix(5, 0), Tagged: []string{s},
			Free: map[string]any{
				"protocol": "http", "port": 1, "unknown": s, "header": map[string]any{"name": []any{s}},
				"auth_method": map[string]any{"type": "approle", "params": map[string]any{"secret_id": s}},
			},
			Entry: &api.InlineCertificateConfigEntry{Name: "cert", PrivateKey: s},
		}
	}
	const pem = "-----BEGIN EC PRIVATE KEY-----"
	original := build(marker, pem)
	if got, want := secret.Hide(original), build(secret.Hidden, secret.Hidden); !reflect.DeepEqual(got, want) {
		t.Errorf("the copy is %+v, want %+v", got, want)
	}
	if !reflect.DeepEqual(original, build(marker, pem)) {
		t.Error("the original has changed")
	}
}
