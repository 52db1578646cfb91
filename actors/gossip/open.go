package gossip

import (
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"github.com/actor-consul/consul/actors/lib/actorkit/condition"
	"github.com/actor-consul/consul/actors/lib/actorkit/listener"
	"github.com/actor-consul/consul/actors/lib/util/durable"
	"github.com/actor-consul/consul/actors/lib/util/platform"
	"github.com/actor-consul/consul/actors/lib/util/tick"
	"github.com/actor-consul/consul/messages"
)

// openOptions says how an instance of the actor opens the pool.
type openOptions struct {
	cfg  Config
	tags map[string]string
	keys *memberlist.Keyring // of the previous instance; nil: load them
	port uint16              // of the previous instance; 0: as configured

	checkOnly bool // report a bad port or file now, and otherwise errAwaitsRestore
}

// library is a running Serf with its memberlist, and what the actor needs to use them.
type library struct {
	serf         *serf.Serf
	config       *memberlist.Config // read only
	joinDelegate *joinDelegate
	presence     presenceDelegate
	prunes       pruneDelegate
	invitations  invitationDelegate
	transport    *transport
	self         messages.Member
	keys         *memberlist.Keyring
	keyringFile  *keyringFile
	managedKeys  bool // see Config.Credentials
	port         uint16
	warnings     []string // for the operator

	snapshotPeers snapshotPeers    // peers of the previous process
	returning     bool             // Config.ReturnFile exists
	ranBefore     bool             // its former peers may return to it, even if it left them
	flusher       *snapshotFlusher // nil without a snapshot

	echoTurn   chan struct{}  // held while echo runs
	quiet      atomic.Bool    // the last probe interval had no ack in time
	anyAck     atomic.Bool    // see pathTest
	tryingKeys atomic.Bool    // joinWithOtherKeys is running
	joins      sync.WaitGroup // attempts to join that are under way

	responders  atomic.Pointer[responders] // see pingOwn
	identifying atomic.Bool                // pingOwn is adding one

	pingedStrangers atomic.Pointer[time.Time] // when pingAll last began

	addressClaims  chan addressClaim // from conflictDelegate
	reportedLeaves chan []string     // from leaveDelegate: names of members that have left
	rejections     chan rejection    // from reject
}

// joinListLead is how long a new client agent lets its own first join go ahead of inbound ones. Its address may have belonged to a member
// of another cluster, whose agents still try it.
const joinListLead = time.Second

// errPortInUse is in the error of open when the port is in use. A retry may help.
const errPortInUse = platform.ErrAddrInUse

var errAwaitsRestore = errors.New("this server waits for a snapshot restore, and stays out of the WAN pool until then; run `consul snapshot restore` first")

// open prepares the files, listens, and starts Serf. Serf leaves goroutines behind when
// its start fails, so everything that is likely to fail comes first.
func open(p openOptions, events chan<- serf.Event) (*library, error) {
	lib := &library{keys: p.keys, addressClaims: make(chan addressClaim, maxWaitingClaims), reportedLeaves: make(chan []string, 1)}
	lib.rejections, lib.echoTurn = make(chan rejection, maxStreams), make(chan struct{}, 1)
	lib.managedKeys, lib.invitations.received = p.cfg.Credentials != nil, make(chan string, 1)
	stored, err := openFiles(p, lib)
	if err != nil {
		return nil, err
	}
	logger := log.New(&rateLimitedLog{limiter: newLogLimiter(), out: p.cfg.LogOutput, reject: lib.reject, refutedLeave: &lib.presence.refutedLeave, managedKeys: lib.managedKeys}, "", 0)
	file := newKeyringFile(stored, lib.keys, logger)
	tr, err := listen(p, logger, lib.newLimiter(p.cfg, logger))
	if err != nil {
		return nil, err
	}
	lib.transport, lib.keyringFile = tr, file
	tr.beforePacket, tr.received, tr.withheld = file.update, lib.noticeAck, lib.isFromStranger
	lib.port = uint16(tr.GetAutoBindPort())
	if lib.self, err = advertisedMember(p, tr); err != nil {
		tr.discard()
		return nil, err
	}
	lib.joinDelegate = newJoinDelegate(p.cfg, lib.self, lib.reject)
	lib.joinDelegate.isOtherProcess, lib.joinDelegate.allSilent = lib.isOtherProcess, lib.allSilent
	if err := lib.joinDelegate.check(lib.self, lib.joinDelegate.holders.Load(), false); err != nil {
		tr.discard()
		return nil, p.cfg.errorf("%w", err)
	}
	hasList := len(p.cfg.Join) > 0 || !p.cfg.RetryJoin.Equal(messages.RetryJoin{})
	if hasList && !lib.ranBefore && !isServer(lib.self) && clusterOf(lib.self) == "" {
		tr.hold = joinListLead
	}
	if p.checkOnly {
		tr.discard()
		return nil, errAwaitsRestore
	}
	if err := lib.startSerf(p, logger, events); err != nil {
		tr.discard()
		return nil, err
	}
	return lib, nil
}

func (l *library) startSerf(p openOptions, logger *log.Logger, events chan<- serf.Event) (err error) {
	l.config = memberlistConfig(p.cfg, l.keys, l.joinDelegate, logger)
	l.config.Transport = l.transport
	l.config.BindAddr, l.config.BindPort = p.cfg.Bind.Addr().String(), int(l.port)
	l.config.AdvertiseAddr, l.config.AdvertisePort = l.self.Addr.String(), int(l.self.Port)
	conf := serfConfig(p.cfg, maps.Clone(p.tags), logger, events)
	l.transport.beforeStart = func() {
		if l.managedKeys {
			hideKeys(conf)
		}
		l.wrapDelegates(p.cfg)
	}

	conf.MemberlistConfig = l.config
	conf.KeyringFile = l.keyringFile.serfPath()
	if l.serf, err = serf.Create(conf); err != nil {
		return p.cfg.errorf("start serf: %w", err)
	}
	if p.cfg.Pool == messages.LAN {
		tick.Start()
	}
	l.prunes.lib.Store(l)
	l.transport.deliver()
	l.flusher = newSnapshotFlusher(conf, l.serf)
	return nil
}

// wrapDelegates puts this package's delegates in front of Serf's. See watchConflicts for when to call it.
func (l *library) wrapDelegates(cfg Config) {
	watchConflicts(l.config, l.addressClaims)
	l.prunes.watch(l.config)
	l.presence.watch(l.config)
	l.invitations.watch(l.config)
	if len(l.snapshotPeers) > 0 || cfg.deregisters() {
		watchLeaves(l.config, l.reportedLeaves)
	}
}

// openFiles prepares the data directory, the snapshot and the keyring. It returns the
// stored keyring.
func openFiles(p openOptions, lib *library) (stored keyring, err error) {
	if p.cfg.DataDir != "" {
		snapshot := p.cfg.file("snapshot")
		if err := durable.MkdirAll(filepath.Dir(snapshot), 0o755); err != nil {
			return stored, p.cfg.errorf("data directory %s: %w; choose another with -data-dir", filepath.Dir(snapshot), withoutPath(err))
		}
		warning, err := repairSnapshot(snapshot)
		if err != nil {
			return stored, p.cfg.errorf("%w", err)
		}
		lib.warn(warning)
		if data, err := os.ReadFile(snapshot); err == nil { // an error is fine here: there may be no snapshot yet
			data = append(data, lib.loadReturnPeers(p.cfg)...)
			lib.snapshotPeers = parseSnapshotPeers(data, p.cfg.NodeName, p.cfg.RejoinAfterLeave)
			lib.ranBefore = true
			for name, address := range lib.snapshotPeers {
				lib.snapshotPeers[name] = p.cfg.joinAddress(name, address)
			}
		}
	}
	stored, err = loadKeyring(p.cfg)
	if err != nil {
		return stored, err
	}
	if lib.keys == nil || lib.managedKeys { // otherwise they are the keys of the previous instance
		lib.keys = stored.keys
		lib.warn(stored.warning)
	}
	return stored, nil
}

func (l *library) warn(text string) {
	if text != "" {
		l.warnings = append(l.warnings, text)
	}
}

// newLimiter returns a stream limiter that also notices probes, and agents with the wrong encryption setting.
func (l *library) newLimiter(cfg Config, logger *log.Logger) *streamLimiter {
	limiter := newStreamLimiter(logger, l.keys == nil || !cfg.EncryptVerifyIncoming)
	limiter.inspect = func(from netip.Addr, head []byte) {
		l.presence.dialed.Store(true)
		if detail := encryptionMismatch(head, l.keys != nil, limiter.plaintext); detail != "" {
			l.reject(rejection{from: from, cause: condition.GossipKeyMismatch, detail: detail})
		}
	}
	return limiter
}

// listenTries is how often to ask the system for a free port. A port that is free for
// TCP may be in use for UDP.
const listenTries = 10

func listen(p openOptions, logger *log.Logger, limiter *streamLimiter) (*transport, error) {
	port, tries := p.cfg.Bind.Port(), 1
	if port == 0 {
		if port = p.port; port == 0 {
			tries = listenTries
		}
	}
	addrs := []string{p.cfg.Bind.Addr().String()} // packets are sent from the first
	addrs = append(addrs, listener.OtherHosts(p.cfg.AlsoLoopback, p.cfg.AlsoBind)...)
	for {
		tries--
		net, err := p.cfg.network(&memberlist.NetTransportConfig{
			BindAddrs: addrs,
			BindPort:  int(port),
			Logger:    logger,

			MetricLabels: metricLabels(p.cfg),
		})
		if err == nil {
			if p.cfg.Pool == messages.WAN {
				net = newTunnel(net, p.cfg, logger)
			}
			return newTransport(net, limiter), nil
		}
		if tries == 0 {
			return nil, listenError(p.cfg, port, err)
		}
	}
}

// listenError adds advice to err. It has to look at the text, because memberlist does
// not wrap the cause.
func listenError(cfg Config, port uint16, err error) error {
	at := strings.Join(listener.Addrs(netip.AddrPortFrom(cfg.Bind.Addr(), port).String(), cfg.AlsoLoopback, cfg.AlsoBind), " and ")
	is := func(e syscall.Errno) bool { return strings.Contains(err.Error(), e.Error()) }
	switch {
	case is(platform.ErrAddrInUse):
		return cfg.errorf("listen on %s: %w; is another agent running here? Choose other ports with %s",
			at, errPortInUse, cfg.portKey())
	case is(platform.ErrAddrNotAvail):
		return cfg.errorf("listen on %s: this machine has no such address; choose another -bind address", at)
	case is(platform.ErrAccess):
		return cfg.errorf("listen on %s: permission denied; choose a port above 1023 with %s", at, cfg.portKey())
	default:
		return cfg.errorf("listen on %s: %w", at, err)
	}
}

// advertisedMember returns this agent as other members see it.
func advertisedMember(p openOptions, t *transport) (messages.Member, error) {
	self := messages.Member{
		Name:   p.cfg.NodeName,
		Addr:   p.cfg.Advertise.Addr(),
		Port:   p.cfg.Advertise.Port(),
		Tags:   p.tags,
		Status: messages.MemberAlive,
	}
	if !self.Addr.IsValid() {
		ip, _, err := t.FinalAdvertiseAddr("", 0)
		if err != nil {
			return self, p.cfg.errorf("cannot find an address to advertise: %w; set one with -advertise", err)
		}
		self.Addr = addrOf(ip)
	}
	if self.Addr.IsUnspecified() {
		return self, p.cfg.errorf("cannot advertise the wildcard address %s; set a specific one with -advertise", self.Addr)
	}
	if self.Port == 0 {
		self.Port = uint16(t.GetAutoBindPort())
	}
	return self, nil
}

// rateLimitedLog is the log output of Serf and memberlist. It rate-limits their lines. Only
// their logger writes to it, one line at a time.
type rateLimitedLog struct {
	limiter logLimiter
	out     io.Writer
	reject  func(rejection)

	refutedLeave *atomic.Bool // see presenceDelegate; optional

	managedKeys bool
}

// Write implements io.Writer.
func (l *rateLimitedLog) Write(line []byte) (int, error) {
	text := strings.TrimRight(string(line), "\n")
	if l.managedKeys && strings.HasSuffix(text, "(encryption not enabled)") { // see hideKeys
		text = "[WARN] serf: rejected a member's keyring query, because the servers manage the gossip keys"
	}
	if l.refutedLeave != nil && strings.HasPrefix(text, "[WARN] memberlist: Refuting a dead message") {
		l.refutedLeave.Store(true)
	}
	if r, ok := rejectionIn(text); ok {
		l.reject(r)
	}
	text, ok := l.limiter.filter(explainFailedProbe(shortenRefutation(text)), time.Now())
	if !ok {
		return len(line), nil
	}
	_, err := io.WriteString(l.out, text+"\n")
	return len(line), err
}

// flatten joins the errors of a join into one line. Memberlist returns a list over
// several lines.
func flatten(err error) error {
	var list interface{ WrappedErrors() []error }
	if !errors.As(err, &list) {
		return err
	}
	var texts []string
	for _, e := range list.WrappedErrors() {
		texts = append(texts, strings.TrimPrefix(e.Error(), "failed to "))
	}
	if len(texts) == 0 {
		return err
	}
	return fmt.Errorf("%s", strings.Join(texts, "; "))
}
