package local

import (
	"errors"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// bound keeps a terminal's interrupt from a child: this process decides.
func bound() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
}

// children is the job object that all children belong to. Windows ends them when its
// last handle is closed, which happens as this process ends in whatever way.
var children = sync.OnceValues(func() (windows.Handle, error) {
	job, err := windows.CreateJobObject(nil, nil)
	if err != nil {
		return 0, err
	}
	var limits windows.JOBOBJECT_EXTENDED_LIMIT_INFORMATION
	limits.BasicLimitInformation.LimitFlags = windows.JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE
	_, err = windows.SetInformationJobObject(job, windows.JobObjectExtendedLimitInformation, uintptr(unsafe.Pointer(&limits)), uint32(unsafe.Sizeof(limits)))
	return job, err
})

// contain makes a child that has just started end with this process.
func contain(child *os.Process) error {
	job, err := children()
	if err != nil {
		return err
	}
	return withHandle(child, windows.PROCESS_SET_QUOTA|windows.PROCESS_TERMINATE, func(h windows.Handle) error {
		return windows.AssignProcessToJobObject(job, h)
	})
}

func withHandle(p *os.Process, access uint32, do func(windows.Handle) error) error {
	h, err := windows.OpenProcess(access, false, uint32(p.Pid))
	if err != nil {
		return err
	}
	return errors.Join(do(h), windows.CloseHandle(h))
}

// askToLeave is what Ctrl+Break does in a console.
func askToLeave(p *os.Process) error {
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.Pid))
}

// Windows halts a process by functions that its own debuggers call; they stand in no
// header, and have not changed since Windows XP.
var (
	ntdll          = windows.NewLazySystemDLL("ntdll.dll")
	suspendProcess = ntdll.NewProc("NtSuspendProcess")
	resumeProcess  = ntdll.NewProc("NtResumeProcess")
)

func halt(p *os.Process) error { return callOn(p, suspendProcess) }

func goOn(p *os.Process) error { return callOn(p, resumeProcess) }

func callOn(p *os.Process, function *windows.LazyProc) error {
	if err := function.Find(); err != nil {
		return err
	}
	return withHandle(p, windows.PROCESS_SUSPEND_RESUME, func(h windows.Handle) error {
		if status, _, _ := function.Call(uintptr(h)); status != 0 {
			return windows.NTStatus(status)
		}
		return nil
	})
}
