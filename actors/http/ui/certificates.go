package ui

import (
	"cmp"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/actor-consul/consul/messages"
	"github.com/actor-consul/consul/messages/keyname"
	"github.com/actor-consul/consul/messages/wire"
)

// authority has the certificates of the mesh.
type authority struct {
	TrustDomain string
	Status      wire.CAStatus        // empty if the user may not read it
	Certs       []*authorityCert     // those in use first
	Leaves      []messages.LeafState // of this agent, those that expire first at the beginning
	HasLeaves   bool                 // the user may read them
}

// authorityCert is a root or an intermediate certificate.
type authorityCert struct {
	Name, ID, Key       string
	Root, InUse         bool
	CrossSigned         bool // it is the active root, signed by the one before
	NotBefore, NotAfter time.Time
}

// authority reads the certificates of the mesh. The API refuses that if there is no mesh.
func (r *pageRequest) authority() (*authority, error) {
	var roots wire.IndexedCARoots
	if err := r.read(&roots, "/v1/connect/ca/roots", ""); err != nil {
		return nil, err
	}
	a := &authority{TrustDomain: roots.TrustDomain}
	var old []*authorityCert
	for _, root := range roots.Roots {
		c := &authorityCert{Name: root.Name, ID: root.ID, Root: true, InUse: root.Active, NotBefore: root.NotBefore, NotAfter: root.NotAfter}
		if c.Key = fmt.Sprint(strings.ToUpper(root.PrivateKeyType), " ", root.PrivateKeyBits); root.Active {
			a.Certs = append(append(a.Certs, c), intermediatesOf(root)...)
		} else {
			old = append(old, c)
		}
	}
	a.Certs = append(a.Certs, old...)
	_ = r.ofLeader(func() error { return r.glance(&a.Status, "/v1/connect/ca/status", "cached", "") }) // it takes operator:read
	a.HasLeaves = r.isOwn() && r.glance(&a.Leaves, "/v1/agent/connect/ca/leaves") == nil
	return a, nil
}

// intermediatesOf returns the certificates that proxies show together with their own, the newest first.
func intermediatesOf(root *wire.CARoot) (all []*authorityCert) {
	own, signing := parseCertificate(root.RootCert), strings.ReplaceAll(root.SigningKeyID, ":", "")
	for _, text := range slices.Backward(root.IntermediateCerts) {
		c := parseCertificate(text)
		if c == nil {
			continue
		}
		one := &authorityCert{Name: c.Subject.CommonName, ID: c.SerialNumber.String(), NotBefore: c.NotBefore, NotAfter: c.NotAfter}
		one.CrossSigned = own != nil && slices.Equal(own.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo)
		if !one.CrossSigned && hex.EncodeToString(c.SubjectKeyId) == signing {
			one.InUse, signing = true, "none" // an older one may have the same key
		}
		all = append(all, one)
	}
	return all
}

// parseCertificate returns nil for a text that is not a certificate.
func parseCertificate(text string) *x509.Certificate {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	c, _ := x509.ParseCertificate(block.Bytes)
	return c
}

// Role says what the certificate is for.
func (c *authorityCert) Role() string {
	switch {
	case c.Root && c.InUse:
		return "Active root"
	case c.Root:
		return "Previous root"
	case c.CrossSigned:
		return "Cross-signed certificate"
	case c.InUse:
		return "Signing intermediate"
	default:
		return "Previous intermediate"
	}
}

// certSoon is how long before its expiry a CA certificate is shown with a warning.
const certSoon = 30 * 24 * time.Hour

// Status says whether a certificate in use ends soon. An intermediate is renewed after half of its life, however short that is.
func (c *authorityCert) Status() string {
	left, soon := time.Until(c.NotAfter), certSoon
	if !c.Root {
		soon = min(soon, c.NotAfter.Sub(c.NotBefore)/4)
	}
	switch {
	case !c.InUse:
		return ""
	case left <= 0:
		return wire.HealthCritical
	case left < soon:
		return wire.HealthWarning
	default:
		return wire.HealthPassing
	}
}

// Ends says when the certificate ends.
func (c *authorityCert) Ends() string { return expires(c.NotAfter) }

// Used returns how much of the life of the certificate has passed, in per cent.
func (c *authorityCert) Used() int {
	return int(min(100, max(1, 100*time.Since(c.NotBefore).Seconds()/max(1, c.NotAfter.Sub(c.NotBefore).Seconds()))))
}

// expires says when something ends, after its name.
func expires(end time.Time) string {
	const year = 365 * 24 * time.Hour
	switch left := time.Until(end); {
	case left <= 0:
		return "has expired"
	case left > 2*year:
		return "expires in " + count(int((left+year/2)/year), "year")
	default:
		return "expires " + within(&end)
	}
}

// Overdue returns the certificates of services whose renewal has failed.
func (a *authority) Overdue() []messages.LeafState {
	return slices.DeleteFunc(slices.Clone(a.Leaves), func(l messages.LeafState) bool { return !l.Overdue })
}

// findings reports a CA that does not work, and the certificates in use that expire soon.
func (a *authority) findings() (all []finding) {
	page := []string{"mesh", "certificates"}
	if a.Status.Error != "" {
		all = append(all, finding{
			Status: wire.HealthWarning, Title: "The service mesh CA is failing", Page: page,
			Text: "The leader reports: " + a.Status.Error + ".", Remedy: "Restore access to Vault or to the primary datacenter before certificates expire.",
		})
	}
	for _, c := range a.Certs {
		f := finding{Status: c.Status(), Page: page, Text: "Once it expires, proxies cannot connect to each other."}
		switch {
		case f.Status == "" || f.Status == wire.HealthPassing:
			continue
		case c.Root:
			f.Title, f.Remedy = "The mesh root certificate "+c.Ends(), "Rotate it on the Certificates page, or with `consul connect ca rotate`."
		default:
			f.Title, f.Remedy = "The mesh intermediate certificate "+c.Ends(), "Its renewal is overdue. See the leader's log for the cause."
		}
		all = append(all, f)
	}
	if late := a.Overdue(); len(late) > 0 {
		f := finding{
			Status: wire.HealthWarning, Title: "This agent cannot renew " + count(len(late), "certificate") + " for services", Page: page,
			Text: "The certificate for " + cmp.Or(late[0].Service, "the mesh gateways") + " " + expires(late[0].ValidBefore) + ".", Remedy: "See this agent's log for the cause.",
		}
		if time.Until(late[0].ValidBefore) <= 0 {
			f.Status = wire.HealthCritical
		}
		all = append(all, f)
	}
	return all
}

// certificatesView shows the authority of the mesh.
type certificatesView struct {
	*authority
	Findings []finding
	Config   *wire.CAConfiguration // nil: the user may not read it
	Bars     []leafBar
}

// Expires says when a certificate ends.
func (*certificatesView) Expires(end time.Time) string { return expires(end) }

// LeafTTL returns the configured TTL of leaf certificates, or "". The API spells each setting as it was written.
func (v *certificatesView) LeafTTL() string {
	for key, value := range v.Config.Config {
		if keyname.Equal(key, "LeafCertTTL") {
			return fmt.Sprint(value)
		}
	}
	return ""
}

// leafBar counts the certificates of services that expire in a span of time.
type leafBar struct {
	Until           string // the end of the span
	Count, Overdue  int
	Height, Warning int // of Count and Overdue, in per cent of the greatest Count
}

func certificates(r *pageRequest) (any, error) {
	a, err := r.authority()
	if err != nil {
		return nil, err
	}
	view := &certificatesView{authority: a, Findings: a.findings(), Bars: leafBars(a.Leaves, time.Now())}
	if r.read(&view.Config, "/v1/connect/ca/configuration", "") != nil { // it takes operator:write
		view.Config = nil
	}
	r.refresh(meshRefresh)
	return view, nil
}

// leafBars returns a histogram of the time that certificates have left. They are sorted by that.
func leafBars(leaves []messages.LeafState, now time.Time) []leafBar {
	if len(leaves) == 0 {
		return nil
	}
	bars, most := make([]leafBar, 12), 0
	hours := max(0, int(leaves[len(leaves)-1].ValidBefore.Sub(now).Hours()))/len(bars) + 1
	for _, l := range leaves {
		b := &bars[max(0, int(l.ValidBefore.Sub(now).Hours()))/hours]
		if b.Count++; l.Overdue {
			b.Overdue++
		}
		most = max(most, b.Count)
	}
	for i := range bars {
		b := &bars[i]
		b.Until, b.Height, b.Warning = fmt.Sprint((i+1)*hours, " h"), (100*b.Count+most-1)/most, (100*b.Overdue+most-1)/most
	}
	return bars
}
