package cli

import "github.com/actor-consul/consul/actors/lib/util/spool"

// Console is the UI of a long-running command, which must keep working when the reader of its output stalls. Output and Info never
// block. Warn and Error wait for a limited time, which keeps the two streams in order. Call Flush before the command returns.
type Console struct {
	UI
	stdout, stderr spool.Spool
}

// NewConsole returns a Console that prints to ui.
func NewConsole(ui UI) *Console { return &Console{UI: ui} }

// Output implements UI.
func (c *Console) Output(text string) { queueLine(&c.stdout, c.UI.Output, text) }

// Info implements UI.
func (c *Console) Info(text string) { queueLine(&c.stdout, c.UI.Info, text) }

// Warn implements UI.
func (c *Console) Warn(text string) { c.printError(c.UI.Warn, text) }

// Error implements UI.
func (c *Console) Error(text string) { c.printError(c.UI.Error, text) }

// AfterOutput calls f on another goroutine, once the lines so far have reached standard output.
func (c *Console) AfterOutput(f func()) { c.stdout.Do(f) }

// Flush waits, for a limited time, until everything is printed.
func (c *Console) Flush() { spool.Flush(&c.stdout, &c.stderr) }

func (c *Console) printError(write func(string), text string) {
	c.Flush()
	queueLine(&c.stderr, write, text)
	c.Flush()
}

func queueLine(to *spool.Spool, write func(string), text string) {
	to.Add(len(text), func() error {
		write(text)
		return nil
	})
}
