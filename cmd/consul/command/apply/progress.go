package apply

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/actor-consul/consul/cmd/consul/cli"
)

const (
	progressDelay    = time.Second // short runs show no progress
	progressInterval = 100 * time.Millisecond
)

// progressUI shows the progress of a long run in the terminal's last line, which it clears before any output.
type progressUI struct {
	cli.UI
	terminal io.Writer // nil if standard error is not a terminal

	mu    sync.Mutex
	next  time.Time
	width int // of the line that is shown
}

func newProgressUI(ui cli.UI) *progressUI {
	p := &progressUI{UI: ui, next: time.Now().Add(progressDelay)}
	if term.IsTerminal(int(os.Stderr.Fd())) {
		p.terminal = os.Stderr
	}
	return p
}

// show updates the line. total is 0 if it is unknown.
func (p *progressUI) show(doing string, done, total int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.terminal == nil || p.width > 0 && time.Now().Before(p.next) || time.Until(p.next) > progressInterval {
		return
	}
	line := fmt.Sprintf("%s: %d", doing, done)
	if total > 0 {
		line += fmt.Sprintf(" of %d", total)
	}
	fmt.Fprintf(p.terminal, "\r%-*s", p.width, line)
	p.next, p.width = time.Now().Add(progressInterval), max(p.width, len(line))
}

func (p *progressUI) print(to func(string), text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.width > 0 {
		fmt.Fprintf(p.terminal, "\r%s\r", strings.Repeat(" ", p.width))
		p.width = 0
	}
	to(text)
}

// Output implements cli.UI.
func (p *progressUI) Output(text string) { p.print(p.UI.Output, text) }

// Warn implements cli.UI.
func (p *progressUI) Warn(text string) { p.print(p.UI.Warn, text) }

// Error implements cli.UI.
func (p *progressUI) Error(text string) { p.print(p.UI.Error, text) }
