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
	"convoy/internal/test/testenv"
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
	s := &shell{workspace: p, outputs: t.TempDir(), ports: map[string]string{client.DefaultAddress: testenv.ReserveAddress(t)}}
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

// opensPort matches the flags that listen on all interfaces, unless --listen follows.
var opensPort = regexp.MustCompile(` --(init|share)( |$)`)

// run runs a command with reserved ports, and returns its output with the page's ports. Training
// may be silent for as long as the machine needs: only the limit of go test bounds it.
func (s *shell) run(t *testing.T, command string) (out string, failed bool) {
	t.Helper()
	command, awaited, waits := strings.Cut(command, untilPrinted)
	command = strings.ReplaceAll(command, "go run ./cmd/coordinator", s.goRun)
	command = opensPort.ReplaceAllString(command, " --$1 --listen "+client.DefaultAddress+" ")
	command = loopback.ReplaceAllStringFunc(command, func(shown string) string {
		if s.ports[shown] == "" {
			s.ports[shown] = testenv.ReserveAddress(t)
		}
		return s.ports[shown]
	})
	file, err := os.CreateTemp(s.outputs, "")
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Close(); err != nil {
		t.Fatal(err)
	}
	failed = s.fails(t, command, file.Name())
	if waits && !failed {
		failed = !s.prints(t, file.Name(), strings.Split(awaited, lineBreak))
	}
	return s.read(t, file.Name()), failed
}

// patience is how long a server may take to print its first lines. Only a wrong page waits that long.
const patience = 2 * time.Minute

// prints waits for the shown lines of the last background command. It gives up if that command ends.
func (s *shell) prints(t *testing.T, file string, shown []string) bool {
	t.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		ended := s.fails(t, "sleep 0.05; kill -0 $!", os.DevNull)
		if _, lacks := missing(shown, s.read(t, file)); !lacks || ended {
			return !lacks
		}
	}
	return false
}

// fails types a command whose output goes to a file, and reports whether its exit code is not 0.
func (s *shell) fails(t *testing.T, command, file string) bool {
	t.Helper()
	_, err := fmt.Fprintf(s.typed, "{ %s\n} </dev/null >'%s' 2>&1; echo $?\n", command, file)
	if err != nil || !s.codes.Scan() {
		t.Fatalf("the shell ended at `%s`: %v", command, err)
	}
	return s.codes.Text() != "0"
}

// read returns a command's output so far, with the page's ports.
func (s *shell) read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	out := string(text)
	for shown, reserved := range s.ports {
		out = strings.ReplaceAll(out, reserved, shown)
	}
	return out
}

func TestShellWaitsForBackgroundOutput(t *testing.T) {
	sh := startShell(t, workspace{dir: t.TempDir()})
	steps := transcript("```console\n$ { echo a; echo b 1; sleep 600; } &\na\nb …\n…\n$ echo c &\nd\n```")
	if out, failed := sh.run(t, steps[0].command); out != "a\nb 1\n" || failed {
		t.Errorf("output %q, failed %v", out, failed)
	}
	if out, failed := sh.run(t, steps[1].command); out != "c\n" || !failed {
		t.Errorf("a command that ends without the shown line: output %q, failed %v", out, failed)
	}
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
