package ui

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/mesh/intentionaudit"
	"github.com/actor-consul/consul/messages/wire"
)

const (
	// auditRefresh is how often an open audit is repeated. It reads every pair and intention, and rarely changes.
	auditRefresh = 5 * time.Second
	// auditTimeout replaces trafficTimeout, because this page is useless without the figures.
	auditTimeout = 30 * time.Second
)

// auditView is one of three things: the audit's report, the reason why there is none, or the confirmation of a selection.
type auditView struct {
	Report     *intentionaudit.Report
	Missing    auditSection
	Others     []auditSection
	Unmeasured string
	Selected   []intentionaudit.Finding
}

// auditSection is a list of the report, cut to the length of a page.
type auditSection struct {
	intentionaudit.Section
	More more
}

func (r *pageRequest) auditSection(s intentionaudit.Section) auditSection {
	shown := auditSection{Section: s}
	shown.Findings, shown.More = cut(r, s.Findings)
	return shown
}

// intentionAudit compares the intentions with the measured traffic.
func intentionAudit(r *pageRequest) (any, error) {
	if r.http.Method == http.MethodPost && r.problem == nil {
		selected, err := r.selectedConnections()
		view := new(auditView)
		for _, c := range selected {
			view.Selected = append(view.Selected, intentionaudit.Finding{Connection: c, Note: r.http.PostForm.Get("note " + c.String())})
		}
		return view, err
	}
	if r.until.IsZero() {
		r.until = time.Now().Add(auditTimeout)
	}
	t := r.traffic("", intentionaudit.Window, false)
	if t.Unmeasured != "" {
		return &auditView{Unmeasured: t.Unmeasured}, nil
	}
	r.refresh(auditRefresh)
	in := intentionaudit.Input{Traffic: t.Summary, Federated: len(r.Datacenters()) > 1}
	if err := cmp.Or(r.read(&in.Intentions, "/v1/connect/intentions", ""), r.glance(&in.Mesh, "/v1/internal/ui/mesh")); err != nil {
		return nil, err
	}
	var err error
	if in.Routing, err = intentionaudit.ReadRouting(func(path string, into any) error { return r.glance(into, path) }); err != nil {
		return nil, err
	}
	in.Filtered = r.hidden || r.ui.cfg.ACLs && r.secret == "" // the API does not tell anonymous callers about filtering
	in.Exports = !notFound(r.glance(&in.Exported, "/v1/config/exported-services/default"))
	view := &auditView{Report: intentionaudit.Run(in)}
	view.Missing = r.auditSection(view.Report.MissingSection())
	for _, s := range view.Report.OtherSections() {
		view.Others = append(view.Others, r.auditSection(s))
	}
	return view, nil
}

// selectedConnections returns the connections in the form. Each is written as "web => db".
func (r *pageRequest) selectedConnections() (all []intentionaudit.Connection, err error) {
	for _, text := range r.http.PostForm["connection"] {
		from, destination, _ := strings.Cut(text, " => ")
		source, err := wire.ParseIntentionSource(from)
		if err != nil || destination == "" {
			return nil, &Problem{Status: http.StatusBadRequest, Title: "Invalid connection", Text: fmt.Sprintf("%q is not SOURCE => DESTINATION. Nothing was written.", text)}
		}
		all = append(all, intentionaudit.Connection{Source: source.Name, SourcePeer: source.Peer, Destination: destination})
	}
	if len(all) == 0 {
		return nil, &Problem{Status: http.StatusBadRequest, Title: "No connection is selected", Text: "Select the connections to allow. Nothing was written."}
	}
	return all, nil
}

// createMissingIntentions writes the selected intentions once they are confirmed. The confirmation is a separate page, because a live
// update can add a connection to the report just before the user clicks.
func createMissingIntentions(r *pageRequest) (string, error) {
	selected, err := r.selectedConnections()
	if err != nil || !r.http.PostForm.Has("confirmed") {
		return "", err
	}
	results := intentionaudit.Write(intentionStore{r}, selected)
	problem, lines := &Problem{Status: http.StatusConflict, Remedy: "Do not switch to default deny until you have resolved the skipped and failed connections:"}, []string{}
	created, failed := 0, 0
	for _, result := range results {
		switch {
		case result.Status == intentionaudit.Created:
			created++
		case !result.OK():
			failed++
		}
		if result.Err != nil {
			cause := explain(result.Err)
			problem.Status, result.Reason = cause.Status, cause.Error()
		}
		lines = append(lines, result.String())
	}
	if failed > 0 {
		problem.Title, problem.Code = "Not all intentions were created", strings.Join(lines, "\n")
		problem.Text = fmt.Sprintf("%d of %d were not created.", failed, len(results))
		return "", problem
	}
	notice := "Created " + count(created, "intention")
	if created < len(results) {
		notice += fmt.Sprintf("; %d already existed", len(results)-created)
	}
	r.done(notice)
	return r.Link("intentions", "audit"), nil
}

// intentionStore implements intentionaudit.Store with the user's token.
type intentionStore struct{ r *pageRequest }

// Entry implements intentionaudit.Store.
func (s intentionStore) Entry(destination string) (entry json.RawMessage, err error) {
	if err = s.r.current(&entry, "/v1/config/"+wire.IntentionKind+"/", destination, "dc", s.r.primaryDatacenter(), "consistent", ""); notFound(err) {
		return nil, nil
	}
	return entry, err
}

// CheckAndSet implements intentionaudit.Store.
func (s intentionStore) CheckAndSet(entry *wire.ServiceIntentions) (written bool, err error) {
	err = s.r.write(http.MethodPut, &written, entry, "/v1/config", "", "dc", s.r.primaryDatacenter(), "cas", version(entry.ModifyIndex))
	return written, err
}
