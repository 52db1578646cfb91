package ui

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/rules/servicehealth"
	"github.com/actor-consul/consul/messages/telemetry/display"
	"github.com/actor-consul/consul/messages/wire"
)

// frame is what the templates show: the view of a page, and what all pages have.
type frame struct {
	*pageRequest
	View     any
	redirect string
	answered bool // the view has written the response itself

	rights map[right]bool // the answers of May
	open   []right        // questions of May without an answer
}

// view makes the view of a page.
func (u *ui) view(r *pageRequest, p *page) *frame {
	f := &frame{pageRequest: r, rights: map[right]bool{}}
	if r.rejected {
		return f
	}
	view, err := p.view(r)
	var to redirect
	switch {
	case errors.As(err, &to):
		f.redirect = string(to)
	case errors.Is(err, errAnswered):
		f.answered = true
	case err != nil && r.problem == nil:
		r.problem = explain(err)
	case err == nil:
		f.View = view
	}
	return f
}

// render sends the page ("layout") or its main part alone ("main").
func (f *frame) render(part string) {
	var out bytes.Buffer
	for again := true; again; again = f.settle() {
		out.Reset()
		if err := f.ui.templates[f.page.template]().ExecuteTemplate(&out, part, f); err != nil {
			panic(err) // a mistake in a template; the API logs it and answers with status 500
		}
	}
	f.out.Header().Set("Content-Type", "text/html; charset=utf-8")
	status := http.StatusOK
	if f.problem != nil {
		status = cmp.Or(f.problem.Status, http.StatusInternalServerError)
	}
	f.out.WriteHeader(status)
	_, _ = f.out.Write(out.Bytes()) // the browser may have gone
}

// The methods below are for layout.html.

// Live returns what the script sends to get updates. It is empty after a form was refused, so that
// what the user has typed stays.
func (f *frame) Live() string {
	if f.http.Method == http.MethodPost {
		return ""
	}
	return f.state()
}

// Sent reports that the page answers a form, which has failed.
func (f *frame) Sent() bool { return f.http.Method == http.MethodPost }

// MaxForm returns how many bytes a form may have.
func (f *frame) MaxForm() int64 { return f.ui.cfg.MaxForm }

// Section returns the section of the page.
func (f *frame) Section() string { return f.page.section }

// Shown reports that there is a view to show. A form that was refused is shown again, below the reason.
func (f *frame) Shown() bool { return f.View != nil }

// Problem returns why the page, or a change, has failed.
func (f *frame) Problem() *Problem { return f.problem }

// Notice returns what the last change has done.
func (f *frame) Notice() string { return f.notice }

// Hidden reports that the user may not read all that belongs to the page.
func (f *frame) Hidden() bool { return f.hidden }

// Leaderless reports that the page may be out of date, because the datacenter has no leader.
func (f *frame) Leaderless() bool { return f.leaderless }

// menuEntry is a link of the menu, or of the list of datacenters.
type menuEntry struct {
	Name, Link string
	Current    bool
}

// Menu returns the sections.
func (f *frame) Menu() (all []menuEntry) {
	seen := map[string]bool{}
	for _, p := range f.ui.pages {
		if p.section != "" && !seen[p.section] {
			seen[p.section] = true
			all = append(all, menuEntry{p.section, f.Link(strings.Split(p.path, "/")...), p.section == f.page.section})
		}
	}
	return all
}

// functions are for all templates.
var functions = template.FuncMap{
	"count": count,
	"day":   day, "within": within, "policyTitle": policyTitle, "join": func(texts []string) string { return strings.Join(texts, ", ") },
	"list":  func(items ...any) []any { return items },
	"first": servicehealth.FirstLine, "ago": ago, "span": span,
	"time": func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
	"name": visibleName, "size": size, "crumbs": crumbs,
	"add":  func(a, b int) int { return a + b },
	"rows": func(text string) int { return min(strings.Count(text, "\n")+1, 18) },
	"rest": func(some []kvRow, all int) int { return all - len(some) },
	"last": func(name string) string { _, last := splitKey(name); return last },
	"gist": servicehealth.Gist, "word": servicehealth.Word, "endpoint": endpoint, "kind": kindWord, "prose": prose,
	"since":   func(t time.Time) string { return lasted(time.Since(t)) },
	"ignored": ignoredInService, "isAccessor": isAccessor,
	"percent": display.Percent, "latency": display.Latency,
	"tally":   func(checks wire.HealthChecks) tally { return tallyOf(checks) },
	"number":  func(n int64) string { return grouped(uint64(max(n, 0))) },
	"grouped": grouped, "byteCount": byteCount, "clockTime": clockTime, "flowStatus": flowStatus,
}

// phrase is a part of a text of the agent.
type phrase struct {
	Text string
	Code bool
}

// prose splits a text of the agent, which has commands between backticks. A backtick without a partner stays.
func prose(text string) (all []phrase) {
	for {
		before, rest, _ := strings.Cut(text, "`")
		code, after, closed := strings.Cut(rest, "`")
		if !closed {
			return append(all, phrase{Text: text})
		}
		all, text = append(all, phrase{Text: before}, phrase{Text: code, Code: true}), after
	}
}

// count returns a number with its noun: "1 node", "1,200 nodes".
func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return grouped(uint64(max(n, 0))) + " " + noun
}

// ago says how long ago something was.
func ago(t time.Time) string {
	switch d := time.Since(t); {
	case d < time.Minute:
		return "just now"
	case d < time.Hour:
		return fmt.Sprintf("%d min ago", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h ago", int(d.Hours()))
	default:
		return t.UTC().Format(time.DateOnly)
	}
}
