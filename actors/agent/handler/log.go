package handler

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/zap"

	"github.com/actor-consul/consul/messages/secret"
)

// setting returns the watch's place in the configuration, which distinguishes watches that differ only in their secrets.
func (r *run) setting() string { return fmt.Sprintf("watches[%d]", r.position.Load()) }

// subject returns the parameters that select the watched data, such as "key=app/port".
func (r *run) subject() string {
	var pairs []string
	for _, name := range []string{"key", "prefix", "service", "tag", "state", "name", "datacenter"} {
		if value, ok := r.watch.Query[name]; ok {
			pairs = append(pairs, fmt.Sprintf("%s=%v", name, value))
		}
	}
	return strings.Join(pairs, " ")
}

// named returns a logger whose lines identify the watch. They omit arguments, scripts and URL paths, which may be secret.
func (r *run) named(log *zap.Logger) *zap.Logger {
	fields := []zap.Field{zap.String("setting", r.setting()), zap.String("watch", fmt.Sprint(r.watch.Query["type"]))}
	if subject := r.subject(); subject != "" {
		fields = append(fields, zap.String("query", subject))
	}
	if len(r.watch.Args) > 0 {
		fields = append(fields, zap.String("program", r.watch.Args[0]))
	}
	return log.With(fields...)
}

// origin returns a URL's scheme and host. Webhooks carry their secret in the path.
func origin(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return secret.Hidden
	}
	return u.Scheme + "://" + u.Host
}

// minSecretLength is the length from which a part of a webhook's URL is hidden in other text. Shorter parts would match ordinary words.
const minSecretLength = 8

// redact hides a webhook's path and query in text from its server. Error pages often repeat them, with various escapes.
func (r *run) redact(text string) string {
	if r.watch.Request == nil {
		return text
	}
	u, err := url.Parse(r.watch.Request.URL)
	if err != nil {
		return text
	}
	parts := strings.FieldsFunc(u.RequestURI()+"/"+u.Path, func(c rune) bool { return strings.ContainsRune("/?&=", c) })
	for _, part := range append([]string{u.RequestURI(), u.Path}, parts...) {
		if len(part) >= minSecretLength {
			text = strings.ReplaceAll(text, part, secret.Hidden)
		}
	}
	return text
}

// lastingBackoff is the official client's delay after the third failed query in a row, which is 25 s after the first.
const lastingBackoff = 45 * time.Second

// queryLog is the official client's logger for one watch.
type queryLog struct {
	hclog.Logger
	run *run
}

// Named implements hclog.Logger.
func (l queryLog) Named(name string) hclog.Logger { return queryLog{l.Logger.Named(name), l.run} }

// Error implements hclog.Logger. It names the watch, and only warns about the first failures, which any election can cause.
func (l queryLog) Error(msg string, args ...any) {
	write := l.Logger.Error
	for _, arg := range args {
		if backoff, ok := arg.(time.Duration); ok && backoff < lastingBackoff {
			write = l.Warn
		}
	}
	args = append(slices.Clip(args), "setting", l.run.setting())
	if subject := l.run.subject(); subject != "" {
		args = append(args, "query", subject)
	}
	write(msg, args...)
}
