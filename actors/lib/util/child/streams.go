package child

import (
	"io"
	"os"
	"time"
)

// streams connects a command's standard streams. Unlike os/exec, it keeps reading the output after the command has exited, so that a
// daemon does not get SIGPIPE.
type streams struct {
	files  [3]*os.File // for the command
	opened []*os.File  // the files among them that this process must close
	input  *os.File    // the writing end of the input pipe, or nil

	copied chan struct{}  // closed at the end of the output; nil without a pipe
	output chan io.Writer // holds the writer while it is not in use
}

func openStreams(input io.Reader, output io.Writer) (*streams, error) {
	s := &streams{files: [3]*os.File{nil, os.Stdout, os.Stderr}}
	err := s.openInput(input)
	if err == nil && output != nil {
		err = s.openOutput(output)
	}
	if err != nil {
		s.started()
		return nil, err
	}
	return s, nil
}

func (s *streams) openInput(input io.Reader) (err error) {
	switch input := input.(type) {
	case *os.File:
		s.files[0] = input
		return nil
	case nil:
		s.files[0], err = os.Open(os.DevNull)
	default:
		if s.files[0], s.input, err = os.Pipe(); err == nil {
			go func() {
				_, _ = io.Copy(s.input, input) // a command need not read its input
				s.input.Close()
			}()
		}
	}
	s.opened = append(s.opened, s.files[0])
	return err
}

func (s *streams) openOutput(output io.Writer) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	s.files[1], s.files[2], s.opened = w, w, append(s.opened, w)
	s.copied, s.output = make(chan struct{}), make(chan io.Writer, 1)
	s.output <- output
	go func() {
		defer close(s.copied)
		defer r.Close()
		_, _ = io.Copy(s, r) // Write never fails
	}()
	return nil
}

// Write implements io.Writer.
func (s *streams) Write(text []byte) (int, error) {
	w := <-s.output
	_, _ = w.Write(text) // the command must not block
	s.output <- w
	return len(text), nil
}

// started closes this process's copies of the command's files.
func (s *streams) started() {
	for _, f := range s.opened {
		f.Close()
	}
}

// finish waits for the rest of the output, and discards whatever a daemon prints later.
func (s *streams) finish() {
	if s.input != nil {
		go s.input.Close() // on Windows, Close waits for a blocked write
	}
	if s.copied == nil {
		return
	}
	select {
	case <-s.copied:
	case <-time.After(outputDelay):
	}
	<-s.output
	s.output <- io.Discard
}
