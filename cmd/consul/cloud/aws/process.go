package aws

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"
	"unicode"

	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
)

// runProcess gets credentials from a profile's credential_process. The SDK's default would need a shell, which the minimal image lacks,
// and would expand variables.
func runProcess(ctx context.Context, line string) (Credentials, error) {
	args, err := splitCommand(line, runtime.GOOS == "windows")
	if err != nil {
		return Credentials{}, fmt.Errorf("credential_process: %w", err)
	}
	var problems bytes.Buffer
	keys, err := processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(func(ctx context.Context) (*exec.Cmd, error) {
		command := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the operator has chosen the program
		command.WaitDelay, command.Stderr = time.Second, &problems
		return command, nil
	})).Retrieve(ctx)
	switch {
	case err != nil:
		return Credentials{}, fmt.Errorf("credential_process %s: %w %s", args[0], withoutSecrets(err), lastLine(problems.String()))
	case keys.Expired():
		return Credentials{}, fmt.Errorf("credential_process %s: the credentials expired at %s", args[0], keys.Expires.UTC().Format(time.RFC3339))
	}
	return keys, nil
}

func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}

// splitCommand splits a command line into words as a shell does, without replacing anything in them. The paths of Windows have
// backslashes.
func splitCommand(line string, windows bool) (words []string, err error) {
	var word strings.Builder
	begun, quote, escaped := false, rune(0), false
	for _, c := range line {
		switch {
		case escaped:
			if quote == '"' && c != '"' && c != '\\' {
				word.WriteRune('\\')
			}
			word.WriteRune(c)
			escaped = false
		case c == '\\' && !windows && quote != '\'':
			escaped, begun = true, true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\'' && !windows):
			quote, begun = c, true
		case quote == 0 && unicode.IsSpace(c):
			if begun {
				words = append(words, word.String())
			}
			word.Reset()
			begun = false
		default:
			word.WriteRune(c)
			begun = true
		}
	}
	if quote != 0 || escaped {
		return nil, errors.New("unterminated quote in the command line")
	}
	if begun {
		words = append(words, word.String())
	}
	if len(words) == 0 || words[0] == "" {
		return nil, errors.New("the command line is empty")
	}
	return words, nil
}
