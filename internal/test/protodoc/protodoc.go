// Package protodoc writes the reference of the gRPC API as Markdown, from the comments of the .proto files.
// A test of package coordinator calls it, because only that package knows who may make each call.
package protodoc

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"

	"convoy/internal/lists"
)

// Access says who may make a call.
type Access struct {
	Roles     string // for readers, such as "user (owner), admin"
	ForPeople bool   // it is meant for users or admins, and not only for servers
}

// Reference returns the page for the .proto files in dir. It begins with introduction. access takes a method's
// name as gRPC writes it, such as /convoy.v1.Jobs/Submit.
//
// The page describes the messages of the calls for people only. The error names each of those messages and
// fields that has no comment, and each such call or service.
func Reference(ctx context.Context, dir, introduction string, access func(method string) Access) (string, error) {
	names, err := fs.Glob(os.DirFS(dir), "*.proto")
	if err != nil {
		return "", err
	}
	compiler := protocompile.Compiler{
		Resolver:       &protocompile.SourceResolver{ImportPaths: []string{dir}},
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(ctx, names...)
	if err != nil {
		return "", err
	}
	var services []protoreflect.ServiceDescriptor
	for _, file := range files {
		services = append(services, all(file.Services())...)
	}
	// Most readers need only Jobs, so it comes first.
	sortKey := func(s protoreflect.ServiceDescriptor) string { return strings.TrimPrefix(string(s.Name()), "Jobs") }
	slices.SortFunc(services, func(a, b protoreflect.ServiceDescriptor) int { return cmp.Compare(sortKey(a), sortKey(b)) })
	p := &page{access: access, types: map[string]protoreflect.Descriptor{}}
	p.printf("%s\n## Calls for users and admins\n", introduction)
	for _, s := range services {
		p.callsForPeople(s)
	}
	p.printf("\n## Calls between servers\n\nThese calls are internal, and may change in any release.\n\n| call | roles | meaning |\n|---|---|---|\n")
	for _, s := range services {
		for _, m := range all(s.Methods()) {
			if a := p.accessOf(m); !a.ForPeople {
				p.printf("| `%s.%s` | %s | %s |\n", s.Name(), m.Name(), a.Roles, p.comment(m))
			}
		}
	}
	p.printf("\n## Messages\n")
	for _, name := range slices.Sorted(maps.Keys(p.types)) {
		p.describeType(p.types[name])
	}
	if len(p.uncommented) > 0 {
		return "", fmt.Errorf("these have no comment: %s", strings.Join(p.uncommented, " "))
	}
	return p.text.String(), nil
}

// page is the reference while it is written.
type page struct {
	text        strings.Builder
	access      func(method string) Access
	types       map[string]protoreflect.Descriptor // the messages and enums that the page links to, by name
	uncommented []string
}

func (p *page) printf(format string, args ...any) { fmt.Fprintf(&p.text, format, args...) }

func (p *page) accessOf(m protoreflect.MethodDescriptor) Access {
	return p.access("/" + string(m.Parent().FullName()) + "/" + string(m.Name()))
}

func (p *page) callsForPeople(s protoreflect.ServiceDescriptor) {
	methods := lists.Where(all(s.Methods()), func(m protoreflect.MethodDescriptor) bool { return p.accessOf(m).ForPeople })
	if len(methods) == 0 {
		return
	}
	p.printf("\n### Service %s\n\n%s It is in [%s](../../api/%[3]s).\n\n", s.Name(), p.comment(s), s.ParentFile().Path())
	p.printf("| call | request and response | roles | meaning |\n|---|---|---|---|\n")
	for _, m := range methods {
		response := p.link(m.Output())
		if m.IsStreamingServer() {
			response = "stream of " + response
		}
		p.printf("| `%s` | %s → %s | %s | %s |\n", m.Name(), p.link(m.Input()), response, p.accessOf(m).Roles, p.comment(m))
	}
}

// link returns a link to a message or an enum, and adds it to the page with all types that it contains.
func (p *page) link(d protoreflect.Descriptor) string {
	name := string(d.Name())
	if message, isMessage := d.(protoreflect.MessageDescriptor); isMessage && message.Fields().Len() == 0 {
		return name + " (empty)"
	} else if p.types[name] == nil {
		p.types[name] = d
		if isMessage {
			for _, field := range all(message.Fields()) {
				p.typeOf(field)
			}
		}
	}
	return fmt.Sprintf("[%s](#%s)", name, strings.ToLower(name))
}

func (p *page) typeOf(field protoreflect.FieldDescriptor) string {
	name := field.Kind().String()
	switch {
	case field.IsMap():
		return "map from " + p.typeOf(field.MapKey()) + " to " + p.typeOf(field.MapValue())
	case field.Message() != nil:
		name = p.link(field.Message())
	case field.Enum() != nil:
		name = p.link(field.Enum())
	}
	switch {
	case field.IsList():
		return "repeated " + name
	case field.HasOptionalKeyword():
		return "optional " + name
	}
	return name
}

func (p *page) describeType(d protoreflect.Descriptor) {
	p.printf("\n### %s\n\n%s\n\n", d.Name(), p.comment(d))
	switch d := d.(type) {
	case protoreflect.MessageDescriptor:
		p.printf("| field | type | meaning |\n|---|---|---|\n")
		for _, field := range all(d.Fields()) {
			p.printf("| `%s` | %s | %s |\n", field.Name(), p.typeOf(field), p.comment(field))
		}
	case protoreflect.EnumDescriptor:
		p.printf("| value | meaning |\n|---|---|\n")
		for _, value := range all(d.Values()) {
			p.printf("| `%s` | %s |\n", value.Name(), p.comment(value))
		}
	}
}

var markdownEscaper = strings.NewReplacer("|", `\|`, "*", `\*`, "<", `\<`, "[", `\[`)

// comment returns the comments before and after a declaration as one line of Markdown.
func (p *page) comment(d protoreflect.Descriptor) string {
	at := d.ParentFile().SourceLocations().ByDescriptor(d)
	text := strings.Join(strings.Fields(at.LeadingComments+" "+at.TrailingComments), " ")
	if text == "" {
		p.uncommented = append(p.uncommented, strings.TrimPrefix(string(d.FullName()), string(d.ParentFile().Package())+"."))
	}
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 { // the others are code
		parts[i] = markdownEscaper.Replace(parts[i])
	}
	return strings.Join(parts, "`")
}

// all returns the elements of one of protoreflect's lists.
func all[T any](list interface {
	Len() int
	Get(int) T
},
) (elements []T) {
	for i := range list.Len() {
		elements = append(elements, list.Get(i))
	}
	return elements
}
