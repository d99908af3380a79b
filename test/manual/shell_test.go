//go:build unix

package manual

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"convoy/client"
	"convoy/internal/test/testports"
)

// shell is a reader's terminal: variables and background processes last from one command to the next.
type shell struct {
	workspace
	typed   io.Writer
	codes   *bufio.Scanner    // the exit code of each command
	outputs string            // a folder with a file for each command, which background processes may keep open
	ports   map[string]string // a reserved address for each one on the page
}

// watchdog kills the shell's process group when file 3 is closed. The system closes it too
// if the test crashes or times out, so no background process outlives the test.
const watchdog = "( (read line <&3; kill -KILL 0) & )\n"

// forDownloads matches the variables that say how this machine reaches Hugging Face.
var forDownloads = regexp.MustCompile(`(?i)^(HF_ENDPOINT|HF_HUB_\w+_TIMEOUT|HTTPS_PROXY|SSL_CERT_\w+)=`)

func startShell(t *testing.T, p workspace) *shell {
	t.Helper()
	s := &shell{workspace: p, outputs: t.TempDir(), ports: map[string]string{client.DefaultAddress: testports.Address(t)}}
	c := exec.Command("sh")
	c.Dir, c.SysProcAttr = p.dir, &syscall.SysProcAttr{Setpgid: true}
	c.Env = []string{
		"PATH=" + p.bin + string(filepath.ListSeparator) + os.Getenv("PATH"), "TERM=dumb", "COLUMNS=80",
		"HOME=" + p.dir, "TMPDIR=" + t.TempDir(),
		"GOMAXPROCS=1", // the pages run side by side
		"CONVOY_ADDR=" + s.ports[client.DefaultAddress], "CONVOY_HTTP=off", // no default port, which a real cluster may have
	}
	for _, setting := range os.Environ() {
		if forDownloads.MatchString(setting) || p.s3 && strings.HasPrefix(setting, "AWS_") {
			c.Env = append(c.Env, setting)
		}
	}
	watched, alive, errPipe := os.Pipe()
	typed, errIn := c.StdinPipe()
	codes, errOut := c.StdoutPipe()
	c.ExtraFiles = []*os.File{watched}
	if err := errors.Join(errPipe, errIn, errOut, c.Start(), watched.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		var killed *exec.ExitError
		if err := errors.Join(alive.Close(), c.Wait()); !errors.As(err, &killed) {
			t.Errorf("the shell was not killed: %v", err)
		}
		// The folders are removed next, so wait for the last writer. Without an init process the
		// dead ones stay in the group, hence the limit.
		for end := time.Now().Add(time.Second); syscall.Kill(-c.Process.Pid, 0) == nil && time.Now().Before(end); {
			time.Sleep(10 * time.Millisecond)
		}
	})
	s.typed, s.codes = typed, bufio.NewScanner(codes)
	if _, err := io.WriteString(typed, watchdog); err != nil {
		t.Fatal(err)
	}
	return s
}

var loopback = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// run runs a command with reserved ports, and returns its output with the page's ports. Training
// may be silent for as long as the machine needs: only the limit of go test bounds it.
func (s *shell) run(t *testing.T, command string) (out string, failed bool) {
	t.Helper()
	command = strings.ReplaceAll(command, "go run ./cmd/coordinator", s.goRun)
	command = loopback.ReplaceAllStringFunc(command, func(shown string) string {
		if s.ports[shown] == "" {
			s.ports[shown] = testports.Address(t)
		}
		return s.ports[shown]
	})
	file, err := os.CreateTemp(s.outputs, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = fmt.Fprintf(s.typed, "{ %s\n} </dev/null >'%s' 2>&1; echo $?\n", command, file.Name())
	if err := errors.Join(err, file.Close()); err != nil || !s.codes.Scan() {
		t.Fatalf("the shell ended at `%s`: %v", command, err)
	}
	text, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	out = string(text)
	for shown, reserved := range s.ports {
		out = strings.ReplaceAll(out, reserved, shown)
	}
	return out, s.codes.Text() != "0"
}

func TestShellEndsBackgroundProcesses(t *testing.T) {
	dir := t.TempDir()
	fifo := filepath.Join(dir, "fifo")
	var held *os.File
	t.Run("page", func(t *testing.T) {
		sh := startShell(t, workspace{dir: dir})
		sh.run(t, "mkfifo fifo; word=kept; sleep 600 >fifo &")
		var err error
		if held, err = os.Open(fifo); err != nil {
			t.Fatal(err)
		}
		const port = "127.0.0.1:7080"
		if out, failed := sh.run(t, "echo $word "+port+"; false"); out != "kept "+port+"\n" || !failed || sh.ports[port] == "" {
			t.Errorf("output %q, failed %v, ports %v", out, failed, sh.ports)
		}
	})
	if _, err := io.ReadAll(held); errors.Join(err, held.Close()) != nil { // ends when sleep has
		t.Error(err)
	}
}
