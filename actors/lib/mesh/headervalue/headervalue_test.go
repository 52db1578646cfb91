package headervalue

import (
	"strings"
	"testing"
)

func show(v Variable) string { return "<" + v.Name + " " + v.Argument + ">" }

func TestParse(t *testing.T) {
	for value, want := range map[string]string{
		"":                          "",
		"plain":                     "plain",
		"100%%":                     "100%",
		"%%%PROTOCOL%%%":            "%<PROTOCOL >%",
		"a %REQ(x?y)% b %HOSTNAME%": "a <REQ x?y> b <HOSTNAME >",
		"%REQ(x):4%":                "<REQ",
		"t=%START_TIME(%s.%3f)%":    "t=<START_TIME %s.%3f>",
	} {
		v, err := Parse(value)
		if got := v.Expand(show); err != nil || got != want || ForEnvoy(value) != value {
			t.Errorf("%q expands to %q (%v), want %q", value, got, err, want)
		}
	}
}

func TestInvalidValuesAreLiteral(t *testing.T) {
	for value, want := range map[string]string{
		"100%": "position 4 does not start", "a%2F%2Fb": "position 2 does not start", "%protocol%": "does not start",
		"%REQ%": "needs an argument", "%PROTOCOL(x)%": "no argument", "%PROTOCOL:3%": "no length", "%REQ(a?b?c)%": "one fallback",
		"%REQ(a):99999999999999999999%": "does not start",
	} {
		if _, err := Parse(value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got error %v, want %q", value, err, want)
		}
		escaped, err := Parse(ForEnvoy(value))
		if err != nil || escaped.Expand(show) != value || Lenient(value).Expand(show) != value {
			t.Errorf("%q is not literal text in both proxies: %v", value, err)
		}
	}
}

func TestEnvoyOnly(t *testing.T) {
	for value, want := range map[string]string{
		"%REQ(a)% %START_TIME(%s)%": "", "%PROTOCOL% %TRACE_ID%": "%TRACE_ID%", "%START_TIME(%Y)%": "%START_TIME% with this format",
	} {
		if got := Lenient(value).EnvoyOnly(); got != want {
			t.Errorf("%q: got %q, want %q", value, got, want)
		}
	}
	for _, name := range BuiltIn {
		if _, known := envoyVariables[name]; !known {
			t.Errorf("Envoy does not know %s", name)
		}
	}
}

func TestCheckArguments(t *testing.T) {
	for valid, values := range map[bool]string{
		true: `%GRPC_STATUS% %GRPC_STATUS(NUMBER)% %PATH(NQ:ORIG)% %PATH(:PATH):9% %START_TIME(%Y-%m-%dT%H:%M:%E3S%Ez)% %START_TIME(on%s)%
			%COMMON_DURATION(DS_RX_BEG:US_TX_BEG:us)% %FILTER_STATE(a.b)% %FILTER_STATE(a:FIELD:b)% %REQ(:authority?X-Host)% %DYNAMIC_METADATA(a:b)%`,
		false: `100% %GRPC_STATUS(CAMEL)% %PATH(NOQUERY)% %START_TIME(%F%n%T)% %EMIT_TIME(%-5En)% %COMMON_DURATION(a)% %FILTER_STATE(a:b)% %REQ(a,b)%`,
	} {
		for value := range strings.FieldsSeq(values) {
			if err := Check(value); (err == nil) != valid {
				t.Errorf("%s: got %v", value, err)
			}
		}
	}
}

func TestForEnvoyUsesShortNames(t *testing.T) {
	for value, want := range map[string]string{
		"a%REQUEST_HEADER(A?B):3%b%RESPONSE_HEADER(C)%%RESPONSE_TRAILER(D)%": "a%REQ(A?B):3%b%RESP(C)%%TRAILER(D)%",
		"%%REQUEST_HEADER(A)%%":     "%%REQUEST_HEADER(A)%%",
		"%%%REQUEST_HEADER(A)%":     "%%%REQ(A)%",
		"%PROTOCOL%REQUEST_HEADER(": "%PROTOCOL%REQUEST_HEADER(",
		"%REQUEST_HEADERS_BYTES%":   "%REQUEST_HEADERS_BYTES%",
	} {
		if got := ForEnvoy(value); got != want {
			t.Errorf("ForEnvoy(%q) = %q, want %q", value, got, want)
		}
	}
}
