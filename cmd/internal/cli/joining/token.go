package joining

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/cluster/admission"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// TokenFlags are the two ways to give a token.
type TokenFlags struct{ text, file string }

// Flags adds --token and --token-file.
func (f *TokenFlags) Flags(flags *pflag.FlagSet) {
	flags.StringVar(&f.text, "token", "", "token from coordinator token create; needed only the first time; CONVOY_TOKEN keeps it out of the process list")
	flags.StringVar(&f.file, "token-file", "", "file with the token or with the output of coordinator token create, instead of --token")
	help.Membership.Add(flags, "token", "token-file")
}

// Drop forgets a token from the environment that is not meant for this process: `model serve`
// reads the same variables.
func (f *TokenFlags) Drop() { *f = TokenFlags{} }

// Given reports whether there is a token.
func (f TokenFlags) Given() bool { return f.text != "" || f.file != "" }

// Read returns the token, or nil without one. It must have one of the roles.
func (f TokenFlags) Read(roles ...keys.Role) (*admission.Token, error) {
	text := f.text
	switch {
	case !f.Given():
		return nil, nil
	case f.text != "" && f.file != "":
		return nil, failure.Usagef("--token and --token-file: give one, and see CONVOY_TOKEN and CONVOY_TOKEN_FILE")
	case strings.HasPrefix(f.file, "cv1-"): // an error about the file would show it
		return nil, failure.Usagef("--token-file names a file: give the token itself with --token")
	case f.file != "":
		var err error
		if text, err = readToken(f.file); err != nil {
			return nil, failure.Usagef("--token-file: %w", err)
		}
	}
	t, err := admission.ParseToken(text)
	if err != nil {
		return nil, failure.Usage(err)
	}
	if !slices.Contains(roles, t.Role) {
		return nil, failure.Usagef("token %s is for the role %s: use it with `%s`, or ask for one from `coordinator token create --role %s`",
			t.ID, t.Role, Line(t.Role, []string{"ADDR"}, "TOKEN"), roles[0])
	}
	return &t, nil
}

// readToken also reads the UTF-16 that Windows PowerShell writes, which for a token's letters only
// adds a mark and zeros. The file may have the whole command from Line.
func readToken(path string) (string, error) {
	text, err := bounded.ReadFile(path, bounded.Small)
	for _, mark := range []string{"\ufeff", "\xff\xfe", "\xfe\xff"} {
		text = bytes.TrimPrefix(text, []byte(mark))
	}
	line := strings.ReplaceAll(string(text), "\x00", "")
	if _, rest, isCommand := strings.Cut(line, " --token "); isCommand {
		line, _, _ = strings.Cut(rest, " ")
	}
	return line, err
}

// Line returns the command that uses a token.
func Line(role keys.Role, addresses []string, token string) string {
	command := "coordinator login"
	switch role {
	case keys.Worker:
		command = "worker --join"
	case keys.Coordinator:
		command = "coordinator serve --join"
	}
	return fmt.Sprintf("%s %s --token %s", command, platform.Quote(strings.Join(addresses, ",")), token)
}
