package aws

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"time"
	"unicode"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// maxOutput limits the bytes that are kept of each of a command's outputs.
const maxOutput = 64 << 10

var errLongOutput = fmt.Errorf("the output exceeds %d KiB; the command must print only the credentials", maxOutput>>10)

// outputLimit counts the bytes written to it, and fails above maxOutput. That stops the SDK from collecting more.
type outputLimit int

// Write implements io.Writer.
func (n *outputLimit) Write(b []byte) (int, error) {
	if *n += outputLimit(len(b)); *n > maxOutput {
		return 0, errLongOutput
	}
	return len(b), nil
}

// outputTail keeps the last maxOutput bytes written to it.
type outputTail []byte

// Write implements io.Writer.
func (t *outputTail) Write(b []byte) (int, error) {
	*t = append(*t, b...)
	*t = (*t)[max(0, len(*t)-maxOutput):]
	return len(b), nil
}

// useProcess makes a role that starts from a credential_process get those credentials from runProcess.
func useProcess(o *stscreds.AssumeRoleOptions, line string) {
	if c, ok := o.Client.(*sts.Client); ok && sdk.IsCredentialsProvider(c.Options().Credentials, (*processcreds.Provider)(nil)) {
		options := c.Options()
		options.Credentials = sdk.CredentialsProviderFunc(func(ctx context.Context) (Credentials, error) { return runProcess(ctx, line) })
		o.Client = sts.New(options)
	}
}

// runProcess gets credentials from a profile's credential_process. The SDK's default would need a shell, which the minimal image lacks,
// and would expand variables and collect unlimited output.
func runProcess(ctx context.Context, line string) (Credentials, error) {
	args, err := splitCommand(line, runtime.GOOS == "windows")
	if err != nil {
		return Credentials{}, fmt.Errorf("credential_process: %w", err)
	}
	var printed outputLimit
	var problems outputTail
	keys, err := processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(func(ctx context.Context) (*exec.Cmd, error) {
		command := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the operator has chosen the program
		command.WaitDelay, command.Stdout, command.Stderr = time.Second, &printed, &problems
		return command, nil
	})).Retrieve(ctx)
	switch {
	case printed > maxOutput:
		return Credentials{}, fmt.Errorf("credential_process %s: %w", args[0], errLongOutput)
	case err != nil:
		return Credentials{}, fmt.Errorf("credential_process %s: %w %s", args[0], withoutSecrets(err), lastLine(string(problems)))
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
