package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/plural"
	"github.com/actor-consul/consul/cmd/consul/cli"
	"github.com/actor-consul/consul/messages/statusrpc"
)

// shownEntries limits the entries for each cause without -detailed.
const shownEntries = 10

func statusText(s *statusrpc.Status, services servicesLine, detailed bool, now time.Time) string {
	parts := []string{statusHeader(s, services.text, now)}
	for _, p := range slices.Concat(s.Problems, s.Advice) {
		parts = append(parts, problemText(p, detailed, now))
	}
	switch {
	case s.TokenUnchecked:
		parts = append(parts, "The agent cannot check your token now, so it shows only the causes of the outage.")
	case s.Hidden > 0:
		parts = append(parts, fmt.Sprintf("Hidden by ACLs: %d. To see all problems, use a token that can read all nodes and services.", s.Hidden))
	case s.Health == statusrpc.Passing && services.down == 0:
		parts = append(parts, "No problems.")
	}
	if services.down > 0 {
		parts = append(parts, "Run `consul health` to see which services are down, and why.")
	}
	return cli.PrintableLines(strings.Join(parts, "\n\n"))
}

func statusHeader(s *statusrpc.Status, services string, now time.Time) string {
	var servers, versions []string
	for _, server := range s.Servers {
		if !server.Working {
			server.Name += " (not working)"
		} else if !server.Voter {
			server.Name += " (non-voter)"
		}
		servers = append(servers, server.Name)
	}
	for _, v := range s.Versions {
		versions = append(versions, fmt.Sprintf("%s (%d of %d agents)", v.Version, v.Agents, s.Agents))
	}
	health, tolerance := string(s.Health), ""
	if s.Source != s.Leader {
		health += ", as far as " + s.Source + " knows"
	}
	if s.FailureTolerance != nil {
		tolerance = strconv.Itoa(*s.FailureTolerance)
	}
	rows := [][]string{
		{"Datacenter:", s.Datacenter}, {"Health:", health}, {"Leader:", s.Leader}, {"Servers:", strings.Join(servers, ", ")},
		{"Failure tolerance:", tolerance}, {"Versions:", strings.Join(versions, ", ")}, {"Last backup:", backupText(s, now)},
		{"Services:", services},
	}
	for _, row := range rows {
		row[1] = cli.Printable(cmp.Or(row[1], "unknown"))
	}
	return cli.Align(rows)
}

func backupText(s *statusrpc.Status, now time.Time) string {
	stored, download, text := s.LastStored, s.LastBackup, "unknown"
	if stored != nil {
		text = "stored " + roughDuration(now.Sub(*stored)) + " ago"
	}
	if download != nil && (stored == nil || download.Sub(*stored) > time.Minute) { // the times may come from different clocks
		text += "; a snapshot was downloaded " + roughDuration(now.Sub(*download)) + " ago, but not confirmed as stored"
	}
	return text
}

func problemText(p statusrpc.Problem, detailed bool, now time.Time) string {
	lines, entries := []string{fmt.Sprintf("%s: %s [%s]", strings.ToUpper(string(p.Severity)), p.Summary, p.Cause)}, p.Entries
	if !detailed {
		entries = entries[:min(len(entries), shownEntries)]
	}
	for _, e := range entries {
		if text := entryText(e, now); text != "" {
			lines = append(lines, "  "+cli.Printable(text))
		}
		if detailed {
			lines = append(lines, remedyLines(e)...)
		}
	}
	if p.Count > len(entries) {
		lines = append(lines, fmt.Sprintf("  and %d more", p.Count-len(entries)))
	}
	if !detailed && len(entries) > 0 {
		heading := "  Remedy:"
		if p.Count > 1 {
			heading = "  Remedy for the first entry (-detailed shows the others):"
		}
		lines = append(append(lines, heading), remedyLines(entries[0])...)
	}
	return strings.Join(lines, "\n")
}

func entryText(e statusrpc.Entry, now time.Time) string {
	text := e.Name()
	if text != "" && e.Detail != "" {
		text += ": "
	}
	text += e.Detail
	var notes []string
	switch {
	case e.Count == 1:
		notes = append(notes, "once, "+roughDuration(now.Sub(e.Last))+" ago")
	case e.Count > 1:
		notes = append(notes, fmt.Sprintf("%d times in %s, last %s ago", e.Count, roughDuration(now.Sub(e.Since)), roughDuration(now.Sub(e.Last))))
	case !e.Since.IsZero():
		notes = append(notes, "for "+roughDuration(now.Sub(e.Since)))
	}
	if e.ReportedBy != "" {
		notes = append(notes, "reported by "+e.ReportedBy)
	}
	if len(notes) > 0 {
		text += " (" + strings.Join(notes, ", ") + ")"
	}
	return strings.TrimSpace(text)
}

func remedyLines(e statusrpc.Entry) (lines []string) {
	for _, step := range e.Remedy {
		lines = append(lines, "    "+cli.Printable(step.Text))
		for line := range strings.Lines(step.Command) {
			lines = append(lines, "        "+strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

func roughDuration(d time.Duration) string {
	n, unit := plural.Rough(d)
	return fmt.Sprintf("%d%c", n, unit[0])
}
