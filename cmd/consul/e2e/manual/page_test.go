package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// A step is a command to run, or a file to write.
type step struct {
	at         string // page and line
	command    string
	output     string // expected
	background bool
	waits      bool // the command is repeated until its result is right
	file, text string
}

// A page holds the examples of a Markdown file.
type page struct {
	path    string
	before  []step // from the pages that this one continues
	steps   []step
	skipped int // sh blocks

	// The parser's state.
	prose         string // the last line of text
	hasReason     bool   // the current section says why its sh blocks are not run
	otherTerminal bool
	waiting       []string // parts of the next block's commands that wait
}

var (
	directive = regexp.MustCompile(`^<!-- (after|interrupt|not run|other terminal|waits)(?:: (.+))? -->$`)
	fileName  = regexp.MustCompile("`([\\w-][\\w./-]*\\.\\w+)`:$")
	heredoc   = regexp.MustCompile(`<<-?\s*'?(\w+)'?`)
	listItem  = regexp.MustCompile(`^\s*([-*]|\d+\.) `)
)

// interrupt is the command of a step that presses Ctrl-C.
const interrupt = "^C"

// interruptAgent presses Ctrl-C at the command before the latest, and waits until both have ended.
const interruptAgent = "^C in the second terminal"

func isInterrupt(command string) bool { return command == interrupt || command == interruptAgent }

func readPage(path string) (*page, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return parsePage(path, string(text))
}

func parsePage(path, text string) (*page, error) {
	p := &page{path: path}
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		first, line := i, strings.TrimSpace(lines[i])
		var err error
		switch {
		case strings.HasPrefix(line, "```"):
			indent, _, _ := strings.Cut(lines[i], "`")
			var body []string
			for i++; i < len(lines) && strings.TrimSpace(lines[i]) != "```"; i++ {
				body = append(body, strings.TrimPrefix(lines[i], indent))
			}
			err = p.addBlock(line[3:], first+1, body)
		case directive.MatchString(line):
			m := directive.FindStringSubmatch(line)
			err = p.apply(m[1], m[2])
		case i > 0 && lines[i-1] == "" && strings.HasPrefix(lines[i], "    ") && !listItem.MatchString(line):
			err = errors.New("use a fenced code block, so that the test knows whether to run it")
		case strings.HasPrefix(line, "#"):
			p.prose, p.hasReason = "", false
		case line != "":
			p.prose = line
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", p.position(first+1), err)
		}
	}
	return p, nil
}

func (p *page) position(line int) string {
	return fmt.Sprintf("%s:%d", strings.TrimPrefix(filepath.ToSlash(p.path), root+"/"), line)
}

func (p *page) apply(name, value string) error {
	switch name {
	case "after":
		other, err := readPage(filepath.Join(filepath.Dir(p.path), value))
		if err != nil {
			return err
		}
		p.before = append(append(p.before, other.before...), other.steps...)
	case "interrupt":
		p.steps = append(p.steps, step{at: p.path, command: interrupt})
	case "not run":
		p.hasReason = value != ""
	case "waits":
		p.waiting = strings.Split(value, ", ")
	default:
		p.otherTerminal = true
	}
	return nil
}

// addBlock adds the code block whose opening fence is on the given line.
func (p *page) addBlock(language string, line int, body []string) error {
	defer func() { p.prose, p.otherTerminal, p.waiting = "", false, nil }()
	file := fileName.FindStringSubmatch(p.prose)
	switch {
	case language == "console":
		return p.addCommands(line+1, body)
	case file != nil:
		p.steps = append(p.steps, step{at: p.position(line), file: file[1], text: strings.Join(body, "\n") + "\n"})
	case language == "" || language == "bash" || language == "shell":
		return errors.New("mark the block as console, sh, text, or with the language of its file")
	case language == "sh" && !p.hasReason:
		return errors.New("make this a console block, or add <!-- not run: REASON --> above it")
	case language == "sh":
		p.skipped++
	}
	return nil
}

func (p *page) addCommands(line int, body []string) error {
	first := len(p.steps)
	for i := 0; i < len(body); {
		command, ok := strings.CutPrefix(body[i], "$ ")
		if !ok && !isInterrupt(command) {
			return errors.New(`a console block must start with "$ "`)
		}
		s := step{at: p.position(line + i), command: command}
		for i++; i < len(body) && continues(s.command); i++ {
			s.command += "\n" + body[i]
		}
		for ; i < len(body) && !strings.HasPrefix(body[i], "$ ") && !isInterrupt(body[i]); i++ {
			s.output += body[i] + "\n"
		}
		s.command, s.background = strings.CutSuffix(s.command, " &")
		s.background = s.background || p.otherTerminal && !isInterrupt(command)
		p.steps = append(p.steps, s)
	}
	return markWaiting(p.steps[first:], p.waiting)
}

// markWaiting marks the foreground commands that contain one of the parts.
func markWaiting(steps []step, parts []string) error {
	for _, part := range parts {
		found := false
		for i, s := range steps {
			if part != "" && !s.background && strings.Contains(s.command, part) {
				steps[i].waits, found = true, true
			}
		}
		if !found {
			return fmt.Errorf("no command of this block contains %q; correct the comment <!-- waits: PART, … --> above it", part)
		}
	}
	return nil
}

// continues reports whether a shell would read another line to complete the command.
func continues(command string) bool {
	if m := heredoc.FindStringSubmatch(command); m != nil {
		return !strings.HasSuffix(command, "\n"+m[1])
	}
	return strings.HasSuffix(command, `\`) || strings.HasSuffix(command, "|") || strings.Count(command, "'")%2 == 1
}

// accepts reports whether a command's result is what the page shows. The amount of white space does not count.
func (s step) accepts(output string, succeeded bool) bool {
	if strings.Trim(s.output, "… \n") == "" {
		return succeeded
	}
	parts := strings.Split(s.output, "…")
	for i, part := range parts {
		parts[i] = regexp.QuoteMeta(squeeze(part))
	}
	pattern := strings.Join(parts, ".*")
	if isInterrupt(s.command) {
		pattern += "$"
	} else if !s.background {
		pattern = "^" + pattern + "$"
	}
	return regexp.MustCompile(pattern).MatchString(squeeze(output))
}

func squeeze(text string) string { return strings.Join(strings.Fields(text), " ") }
