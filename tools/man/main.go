// Command man writes the reference of programs, as man pages and as Markdown:
//
//	man VERSION FOLDER PROGRAM...
//
// FOLDER gets a page in man1 for each command, and commands.md with all of them. Each help
// topic gets a page in man5, and TOPIC.md. Like help2man, it reads the output of --help, so the
// programs need no code for it.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: man VERSION FOLDER PROGRAM...")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "man:", err)
		os.Exit(1)
	}
}

func run(version, dir string, programs []string) error {
	files := map[string]string{}
	var commands []page
	for _, program := range programs {
		pages, err := readPages(program)
		if err != nil {
			return err
		}
		for _, p := range pages {
			files[filepath.Join("man"+p.section(), p.name()+"."+p.section())] = p.roff(version)
			if p.topic {
				files[p.markdownFile()] = topicMarkdown(p, version)
			} else {
				commands = append(commands, p)
			}
		}
	}
	files["commands.md"] = commandsMarkdown(commands, version)
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
