package story

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Parse reads a story.
func Parse(text string) (s Story, err error) {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#':
		case s.Shape.Servers == 0:
			s.Shape, err = parseShape(line)
		default:
			var step Step
			step, err = parseStep(line)
			s.Steps = append(s.Steps, step)
		}
		if err != nil {
			return Story{}, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if s.Shape.Servers == 0 {
		return Story{}, errors.New("the story is empty")
	}
	return s, nil
}

func parseShape(line string) (s Shape, err error) {
	parts, found := strings.CutPrefix(line, shapePrefix)
	if !found {
		return s, fmt.Errorf("a story must start with %q", shapePrefix)
	}
	for part := range strings.SplitSeq(parts, ", ") {
		word, value, _ := strings.Cut(part, " ")
		count := slices.IndexFunc(s.counts(), func(f field[int]) bool { return f.word == word })
		option := slices.IndexFunc(s.options(), func(f field[bool]) bool { return f.word == part })
		switch {
		case count >= 0:
			*s.counts()[count].value, err = strconv.Atoi(value)
		case option >= 0:
			*s.options()[option].value = true
		case word == "recipe" && slices.Contains(Recipes, Recipe(value)):
			s.Recipe = Recipe(value)
		case word == "previous":
			s.Previous, err = parseNames(value)
		default:
			err = fmt.Errorf("unknown option %q", part)
		}
		if err != nil {
			return s, err
		}
	}
	if s.Servers < 1 {
		return s, errors.New("a cluster needs a server")
	}
	if !s.Recipe.Fits(s) {
		return s, fmt.Errorf("the recipe %s does not fit the other options; see Recipe.Fits", s.Recipe)
	}
	if !s.valid() {
		return s, errors.New("init and ephemeral need secure")
	}
	return s, nil
}

func parseStep(line string) (s Step, err error) {
	line, s.Hurried = strings.CutSuffix(line, ", then")
	line, wait, waits := strings.Cut(line, ", wait ")
	if waits {
		s.Wait, err = time.ParseDuration(wait)
		if err != nil {
			return s, err
		}
	}
	for text := range strings.SplitSeq(line, " & ") {
		e, err := parseEvent(text)
		if err != nil {
			return s, err
		}
		s.Events = append(s.Events, e)
	}
	return s, nil
}

func parseEvent(text string) (Event, error) {
	verb, rest, _ := strings.Cut(text, " ")
	first, second, oneWay := strings.Cut(rest, " to ")
	if !oneWay {
		first, second, _ = strings.Cut(rest, " from ")
	}
	nodes, firstErr := parseNames(first)
	others, secondErr := parseNames(second)
	e := Event{Verb: Verb(verb), Nodes: nodes, Others: others, OneWay: oneWay}
	switch {
	case !slices.Contains(Verbs, e.Verb):
		return e, fmt.Errorf("unknown event %q", verb)
	case firstErr != nil || secondErr != nil:
		return e, errors.Join(firstErr, secondErr)
	case e.Verb.HasNodes() != (len(nodes) > 0) || e.Verb.HasOthers() != (len(others) > 0):
		return e, fmt.Errorf("wrong number of node groups in %q", text)
	}
	return e, nil
}

var validName = regexp.MustCompile(`^[src][1-9]$`)

func parseNames(text string) (names []Name, err error) {
	for word := range strings.FieldsSeq(text) {
		if !validName.MatchString(word) {
			return nil, fmt.Errorf("invalid node name %q", word)
		}
		names = append(names, Name(word))
	}
	return names, nil
}
