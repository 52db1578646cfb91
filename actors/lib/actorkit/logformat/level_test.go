package logformat

import (
	"fmt"
	"strings"
	"testing"

	"go.uber.org/zap/zapcore"

	"github.com/actor-consul/consul/messages"
)

func TestParseLevel(t *testing.T) {
	tests := []struct {
		name string
		want zapcore.Level
		err  bool
	}{
		{name: "trace", want: messages.TraceLevel},
		{name: "DEBUG", want: zapcore.DebugLevel},
		{name: "Info", want: zapcore.InfoLevel},
		{name: "warn", want: zapcore.WarnLevel},
		{name: "WARNING", want: zapcore.WarnLevel},
		{name: "err", want: zapcore.ErrorLevel},
		{name: "Error", want: zapcore.ErrorLevel},
		{name: "", err: true},
		{name: "loud", err: true},
		{name: strings.Repeat("x", 1000), err: true},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprintf("%.10s", tt.name), func(t *testing.T) {
			got, err := ParseLevel(tt.name)
			if (err != nil) != tt.err || err == nil && got != tt.want {
				t.Fatalf("ParseLevel = %v, %v; want %v, error: %v", got, err, tt.want, tt.err)
			}
			if err != nil && (!strings.Contains(err.Error(), "trace, debug, info, warn or err") || len(err.Error()) > 100) {
				t.Errorf("the error does not name the levels: %v", err)
			}
		})
	}
}
