package platform

import "golang.org/x/sys/windows"

// LowerPriority gives this process the lowest CPU priority for good.
func LowerPriority() error {
	return windows.SetPriorityClass(windows.CurrentProcess(), windows.IDLE_PRIORITY_CLASS)
}
