package browser

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

// tab is a page in Chromium.
type tab struct {
	t   *testing.T
	ctx context.Context
}

// openBrowser starts Chromium. The test fails if a script throws, if the page violates its
// Content-Security-Policy, or if it requests a URL that begins with none of the allowed ones.
func openBrowser(t *testing.T, allowed []string, options ...chromedp.ExecAllocatorOption) *tab {
	t.Helper()
	options = slices.Concat(chromedp.DefaultExecAllocatorOptions[:], []chromedp.ExecAllocatorOption{
		chromedp.ExecPath("/usr/bin/chromium"), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.WindowSize(1280, 900), chromedp.StartTimeout(patience),
		chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-quic", true),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.*, EXCLUDE localhost"),
	}, options)
	ctx, stop := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(stop)
	// Chromium sends events that are newer than chromedp, which would log each.
	ctx, closeTab := chromedp.NewContext(ctx, chromedp.WithErrorf(func(string, ...any) {}))
	var faults sync.Map
	t.Cleanup(func() {
		closeTab()
		for fault := range faults.Range {
			t.Error(fault)
		}
	})
	check(t, chromedp.Do(ctx))
	check(t, chromedp.Listen(ctx, func(event any) {
		if fault := faultIn(event, allowed); fault != "" {
			faults.Store(fault, true)
		}
	}))
	return &tab{t, ctx}
}

func faultIn(event any, allowed []string) string {
	switch e := event.(type) {
	case *network.EventRequestWillBeSent:
		begins := func(prefix string) bool { return strings.HasPrefix(e.Request.URL, prefix) }
		if !begins("data:") && !slices.ContainsFunc(allowed, begins) {
			return "request to " + e.Request.URL
		}
	case *runtime.EventExceptionThrown:
		return (&chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}).Error()
	case *log.EventEntryAdded:
		if strings.Contains(e.Entry.Text, "Content Security Policy") {
			return e.Entry.Text
		}
	}
	return ""
}

// try returns the result of an action, or an error if it takes too long.
func (b *tab) try[T any](action chromedp.Action[T]) (T, error) {
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	return chromedp.Run(ctx, action)
}

func (b *tab) do[T any](action chromedp.Action[T]) T {
	b.t.Helper()
	result, err := b.try(action)
	check(b.t, err)
	return result
}

// send sends a command of the DevTools protocol for which chromedp has no action.
func (b *tab) send[P, R any](command cdp.Command[P, R], parameters P) {
	b.t.Helper()
	b.do(func(ctx context.Context, target *chromedp.Target) (R, error) {
		return cdp.Call(ctx, target, command, parameters)
	})
}

func (b *tab) visit(url string) {
	b.t.Helper()
	b.do(chromedp.Navigate(url))
}

// dropFile drags a file onto the page, with the events that the operating system would send.
func (b *tab) dropFile(path string) {
	b.t.Helper()
	dragged := &input.DragData{Items: []*input.DragDataItem{}, Files: []string{path}, DragOperationsMask: 1}
	for _, kind := range []input.DispatchDragEventType{input.DispatchDragEventTypeDragEnter, input.DispatchDragEventTypeDragOver, input.DispatchDragEventTypeDrop} {
		b.send(input.DispatchDragEvent, input.DispatchDragEventParams{Type: kind, X: 180, Y: 300, Data: dragged})
	}
}

// value returns the value of a JavaScript expression as text.
func (b *tab) value(expression string) string {
	b.t.Helper()
	return b.do(chromedp.Evaluate[string]("String(" + expression + ")"))
}

// until waits until a JavaScript expression is true, also across navigations.
func (b *tab) until(expression string) {
	b.t.Helper()
	eventually(b.t, func() error {
		script := `document.readyState == "complete" && (` + expression + `) ? "" : location + "\n" + document.body.innerText`
		if instead, err := b.try(chromedp.Evaluate[string](script)); err != nil || instead != "" {
			return fmt.Errorf("want %s (error: %v) at %s", expression, err, instead)
		}
		return nil
	})
}

// shows waits until an element that matches a selector contains a text.
func (b *tab) shows(selector, text string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`[...document.querySelectorAll(%q)].some(e => e.innerText.includes(%q))`, selector, text))
}
