package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/actor-consul/consul/actors/lib/util/durable"
)

// maxSnapshot is the size from which a snapshot counts as damaged, in bytes. Serf
// compacts it at 256 bytes for each member.
const maxSnapshot = 64 << 20

// maxClock limits the Lamport times that are accepted. A clock near the end of its
// range would spread through the pool and stop it.
const maxClock = 1 << 62

// repairSnapshot makes sure that Serf can read and write its snapshot at path. Serf
// itself accepts any content, even clocks that are out of range, and appends to an
// incomplete last line.
//
// It keeps a damaged file as path.damaged and writes the valid lines to a new one. The
// warning is for the operator.
func repairSnapshot(path string) (warning string, err error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = durable.Rename(path+".compact", path) // Serf removes the old file before it renames the new one
		if errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		if err == nil {
			info, err = os.Stat(path)
		}
	}
	if err != nil {
		return "", snapshotError(path, err)
	}
	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("serf snapshot %s is not a file; move it away", path)
	}
	if info.Size() > maxSnapshot {
		if err := moveAside(path, nil); err != nil {
			return "", snapshotError(path, err)
		}
		return fmt.Sprintf("the serf snapshot is %d bytes long and was moved to %s.damaged; its peers are forgotten, join them again", info.Size(), path), nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", snapshotError(path, err)
	}
	good, bad := readableLines(data)
	if bad > 0 {
		if err := moveAside(path, good); err != nil {
			return "", snapshotError(path, err)
		}
		return fmt.Sprintf("the serf snapshot had %d invalid lines and was moved to %s.damaged; the valid lines were loaded", bad, path), nil
	}
	if len(good) < len(data) { // a crash has left an incomplete last line
		err = durable.WriteFile(path, good, 0o644)
	} else {
		err = checkWritable(path)
	}
	if err != nil {
		return "", snapshotError(path, err)
	}
	return "", nil
}

func snapshotError(path string, err error) error {
	return fmt.Errorf("serf snapshot %s: %w; make it readable and writable by the agent, or move it away and join the peers again", path, withoutPath(err))
}

// withoutPath removes the path from an error of the file system, for messages that have
// the path already.
func withoutPath(err error) error {
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		return pe.Err
	}
	return err
}

// moveAside renames a damaged snapshot and writes its valid lines to a new one.
func moveAside(path string, good []byte) error {
	if err := durable.Rename(path, path+".damaged"); err != nil {
		return err
	}
	if len(good) == 0 {
		return nil
	}
	return durable.WriteFile(path, good, 0o644)
}

func checkWritable(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	return f.Close()
}

// readableLines returns the valid lines of a snapshot and the number of invalid ones.
// An incomplete last line of text counts as neither: a crash leaves one.
func readableLines(data []byte) (good []byte, bad int) {
	good = make([]byte, 0, len(data))
	for line := range bytes.Lines(data) {
		text, complete := bytes.CutSuffix(line, []byte{'\n'})
		switch {
		case complete && validLine(string(text)):
			good = append(good, line...)
		case complete || !isText(string(text)):
			bad++
		}
	}
	return good, bad
}

// validLine reports whether Serf can safely use a line of its snapshot.
func validLine(line string) bool {
	if !isText(line) {
		return false
	}
	if line == "leave" || strings.HasPrefix(line, "#") {
		return true
	}
	key, value, _ := strings.Cut(line, ": ")
	switch key {
	case "alive":
		i := strings.LastIndexByte(value, ' ')
		if i < 0 || checkName(value[:i]) != nil {
			return false
		}
		_, err := netip.ParseAddrPort(value[i+1:])
		return err == nil
	case "not-alive":
		return checkName(value) == nil
	case "clock", "event-clock", "query-clock":
		clock, err := strconv.ParseUint(value, 10, 64)
		return err == nil && clock < maxClock
	case "coordinate": // from old versions; Serf skips it
		return true
	default:
		return false
	}
}

func isText(s string) bool {
	return utf8.ValidString(s) && strings.IndexFunc(s, unicode.IsControl) < 0
}
