package histories

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/actor-consul/consul/cmd/consul/e2e/agenttest"
)

// passage is the first code block that contains a phrase in a section of a guide, or else the first such code span.
type passage struct {
	guide, heading, phrase string
	single                 bool // only the block's command with the phrase
}

var passages []passage

func cite(guide, heading, phrase string) passage {
	passages = append(passages, passage{guide, heading, phrase, false})
	return passages[len(passages)-1]
}

// citeCommand cites one command of an example.
func citeCommand(guide, heading, phrase string) passage {
	p := cite(guide, heading, phrase)
	p.single = true
	return p
}

var (
	restartServer  = cite("operations", "Restart the servers", "systemctl")
	addServer      = cite("operations", "Replace a server", "start")
	retireServer   = cite("operations", "Replace a server", "leave")
	pruneFailed    = cite("operations", "Replace a server", "force-leave")
	previewRecover = cite("recovery", "Recover from quorum loss", "recover")
	confirmRecover = cite("recovery", "Recover from quorum loss", "-confirm")
	pruneLost      = cite("recovery", "Recover from quorum loss", "force-leave")
	removeLost     = cite("recovery", "Recover from quorum loss", "credentials")
	writePeers     = cite("recovery", "Recover with peers.json", "peers.json")
	restoreOpen    = cite("recovery", "Recover from the loss of all servers", "restore")
	joinClient     = cite("recovery", "Recover from the loss of all servers", "consul join")
	dismissLost    = cite("recovery", "Recover from the loss of all servers", "force-leave")

	saveBackup      = cite("backup", "Save a snapshot", "save")
	startWaiting    = cite("recovery", "Wait for a restore", "systemctl")
	awaitWaiting    = cite("recovery", "Wait for a restore", "status")
	restoreInitial  = cite("recovery", "Recover with the initial secrets", "restore")
	activateInitial = cite("recovery", "Recover with the initial secrets", "activate")
	finishRecovery  = cite("recovery", "Finish a secure cluster's restore", "remove")
	restoreNew      = cite("recovery", "Recover with new secrets", "restore")

	createBackupKey  = cite("backup", "Encrypt backups", "age-keygen")
	saveEncrypted    = citeCommand("backup", "Encrypt backups", "snapshot save")
	restoreEncrypted = cite("recovery", "Recover with the initial secrets", "-age-identity-file")

	stopForRebuild = cite("credentials", "Rebuild a server", "systemctl")
	rotateKeys     = cite("credentials", "Rotate credentials", "rotate")
	removeNode     = cite("credentials", "Remove a node", "remove")

	transferLeader = cite("upgrade", "1. Servers", "transfer-leader")
	upgradeServer  = cite("upgrade", "1. Servers", "apt")
	upgradeClient  = cite("upgrade", "2. Client agents", "apt")
	rollBackServer = cite("upgrade", "Roll back", "apt")

	rehearse      = cite("migration", "Rehearse the migration", "rehearse")
	saveFinal     = cite("migration", "3. Fence the old servers", "-final")
	stopOld       = cite("migration", "3. Fence the old servers", "systemctl")
	moveLog       = cite("migration", "4. Keep them from returning", "mv")
	joinClients   = cite("migration", "5. Join the client agents", "join")
	restoreFinal  = cite("migration", "6. Restore", "restore")
	activateFinal = cite("migration", "7. Activate", "activate")
	pruneOld      = cite("migration", "7. Activate", "force-leave")
	discardNew    = cite("migration", "Go back", "disable")
	allowStart    = cite("migration", "Other setups", "rm ")
	discardFinal  = cite("migration", "Go back", "final.snap")
	resumeOld     = cite("migration", "Go back", "raft.before")
	pruneNew      = cite("migration", "Go back", "force-leave")
	forgetClients = cite("migration", "Go back", "local.snapshot")
	restoreConsul = cite("migration", "Go back after the restore", "restore")
	awaitKey      = cite("migration", "Go back after the restore", "-stale")
	pruneStopped  = cite("migration", "Go back after the restore", "force-leave")
	migrateServer = cite("migration", "Migrate servers", "install")
)

var (
	codeBlock = regexp.MustCompile("(?s)```\\w+\n(.*?)```")
	codeSpan  = regexp.MustCompile("`((?:consul|systemctl|\\(umask) [^`\n]+)`")
	prompted  = regexp.MustCompile(`(?m)^\$ ((?:.*\\\n)*.+)`)
	// shellCommand matches a line with its here-document or its indented continuation lines.
	shellCommand = regexp.MustCompile(`(.*<<'EOF'\n(?s:.*?)\nEOF|.+(?:\n .+)*)`)
	// The commands run as root, so they may name only the absolute paths that have a stand-in.
	absolutePath = regexp.MustCompile(`[\s<>='"](/[\w./^-]*)`)
	mappedPath   = regexp.MustCompile(`^(/opt/consul|/etc/consul\.d|/usr/bin/consul)(/|$)|^/\^`) // or an anchored pattern for sed
)

// text reads the passage from the manual.
func (p passage) text(t *testing.T) string {
	page, err := os.ReadFile("../../../../docs/guides/" + p.guide + ".md")
	agenttest.Check(t, err)
	_, section, _ := strings.Cut(string(page), "# "+p.heading+"\n")
	section, _, _ = strings.Cut(section, "\n##")
	code := append(captures(codeBlock, section), captures(codeSpan, section)...)
	i := slices.IndexFunc(code, func(text string) bool { return strings.Contains(text, p.phrase) })
	if i < 0 {
		t.Fatalf("%s.md has no command with %q under %q", p.guide, p.phrase, p.heading)
	}
	return code[i]
}

func (p passage) commands(t *testing.T) []string {
	text := p.text(t)
	for _, path := range captures(absolutePath, text) {
		if !mappedPath.MatchString(path) {
			t.Fatalf("%s.md uses %s under %q, which has no stand-in", p.guide, path, p.heading)
		}
	}
	if !prompted.MatchString(text) {
		return captures(shellCommand, text)
	}
	return slices.DeleteFunc(captures(prompted, text), func(command string) bool { return p.single && !strings.Contains(command, p.phrase) })
}

func captures(pattern *regexp.Regexp, text string) (all []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	return all
}

func TestManualHasTheProcedures(t *testing.T) {
	for _, p := range passages {
		t.Logf("%s: %q", p.heading, p.commands(t))
	}
}
