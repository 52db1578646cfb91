package certs

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/actor-consul/consul/actors/lib/util/throttle"
)

const (
	day = 24 * time.Hour
	// noticeEvery is how often a notice is repeated.
	noticeEvery = day

	// Thresholds are capped at these fractions of a certificate's lifetime, so that a short-lived one is not reported from the start.
	lifeFraction         = 3
	criticalLifeFraction = 10
)

// Telemetry configures the metrics and log lines about expiring certificates. The zero value selects the defaults.
type Telemetry struct {
	Disabled         bool // report no expiry metrics, and log only certificates that have expired
	ExcludeRenewable bool // report no metrics for certificates that the agent renews itself

	// A certificate file is logged at the level error, warn or info when it has fewer days left. Defaults: 7, 30 and 90.
	CriticalDays, WarningDays, InfoDays int
}

// severity ranks how close a certificate is to its expiry.
type severity int

const (
	severityNone severity = iota
	severityInfo
	severityWarning
	severityCritical
	severityExpired
)

// severityOf ranks a certificate by the configured thresholds.
func (t Telemetry) severityOf(d *certInfo, now time.Time) severity {
	left, life := d.until.Sub(now), d.until.Sub(d.from)
	within := func(days int, fraction time.Duration) bool { return int(left/day) < days && left < life/fraction }
	switch {
	case left < 0:
		return severityExpired
	case t.Disabled:
		return severityNone
	case within(cmp.Or(t.CriticalDays, 7), criticalLifeFraction):
		return severityCritical
	case within(cmp.Or(t.WarningDays, 30), lifeFraction):
		return severityWarning
	case within(cmp.Or(t.InfoDays, 90), lifeFraction):
		return severityInfo
	}
	return severityNone
}

// certInfo describes a certificate in a file, with the time for which it is valid.
type certInfo struct {
	file        string
	own         bool // the certificate of this agent; otherwise that of an authority
	names       []string
	from, until time.Time
	cert        *x509.Certificate
}

func infoOf(c *x509.Certificate, file string, own bool) certInfo {
	return certInfo{file: file, own: own, names: c.DNSNames, from: c.NotBefore, until: c.NotAfter, cert: c}
}

func (d *certInfo) what() string {
	if d.own {
		return "this agent's certificate"
	}
	return fmt.Sprintf("the CA certificate %q", d.cert.Subject.CommonName)
}

// check returns an error if the certificate is not valid now.
func (d *certInfo) check(now time.Time) error {
	switch {
	case now.After(d.until):
		return fmt.Errorf("%s in %s expired on %s: replace the file", d.what(), d.file, d.until.UTC().Format(time.DateTime+" MST"))
	case now.Before(d.from):
		return fmt.Errorf("%s in %s is not valid before %s, but the system clock says %s", d.what(), d.file,
			d.from.UTC().Format(time.DateTime+" MST"), now.UTC().Format(time.DateTime+" MST"))
	}
	return nil
}

// lastAuthorityEnd returns until when each file of authorities has a valid one. A file may still have one that was replaced.
func lastAuthorityEnd(all []certInfo) (end time.Time, ok bool) {
	last := map[string]time.Time{}
	for _, d := range all {
		if !d.own && d.until.After(last[d.file]) {
			last[d.file] = d.until
		}
	}
	if len(last) == 0 {
		return end, false
	}
	return slices.MinFunc(slices.Collect(maps.Values(last)), time.Time.Compare), true
}

// distinct removes duplicates: sections often use the same files.
func distinct(all []certInfo) (some []certInfo) {
	for _, d := range all {
		if !slices.ContainsFunc(some, func(s certInfo) bool { return s.file == d.file && s.own == d.own && s.cert.Equal(d.cert) }) {
			some = append(some, d)
		}
	}
	return some
}

// changedFiles returns the files whose certificates have changed.
func changedFiles(before, after []certInfo) (files []string) {
	for _, d := range after {
		if !slices.Contains(files, d.file) && !slices.Equal(certsIn(before, d.file), certsIn(after, d.file)) {
			files = append(files, d.file)
		}
	}
	return files
}

// certsIn returns the certificates of a file, sorted.
func certsIn(all []certInfo, file string) (certs []string) {
	for _, d := range all {
		if d.file == file {
			certs = append(certs, string(d.cert.Raw))
		}
	}
	slices.Sort(certs)
	return certs
}

// A notice is a warning about a certificate.
type notice struct {
	certInfo
	severity severity
	left     time.Duration // time until it expires
}

// notices rate-limits the log lines about certificates, by their content.
type notices struct {
	telemetry Telemetry
	lines     throttle.Lines[string]
}

func newNotices(t Telemetry) *notices { return &notices{t, throttle.Lines[string]{Every: noticeEvery}} }

// due returns the notices that are to be logged now. A certificate that is no longer in
// use is forgotten, so that a warning comes at once if it is put back.
func (n *notices) due(all []certInfo, now time.Time) (due []notice) {
	used := make(map[string]bool, len(all))
	for _, d := range all {
		about := notice{certInfo: d, severity: n.telemetry.severityOf(&d, now), left: d.until.Sub(now).Truncate(time.Second)}
		id := fmt.Sprint(about.severity, d.file, string(d.cert.Raw)) // a higher severity is logged immediately
		used[id] = true
		if about.severity == severityNone {
			continue
		}
		if _, ok := n.lines.Allow(id, now); ok {
			due = append(due, about)
		}
	}
	n.lines.Forget(func(id string) bool { return !used[id] })
	return due
}
