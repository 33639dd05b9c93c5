package quorate

import (
	"syscall"
	"unsafe"
)

const (
	clockBoottime = 7
	timerAbstime  = 1
)

// now reads CLOCK_BOOTTIME, because Go's monotonic clock stops while the machine is suspended.
func now() instant {
	var t syscall.Timespec
	if _, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&t)), 0); errno != 0 {
		// Every kernel that Go runs on has this clock, and without it no lease would ever end.
		panic("quorate: cannot read CLOCK_BOOTTIME: " + errno.Error())
	}
	return instant(t.Nano())
}

// killTimer is a POSIX timer that sends SIGKILL to this process.
type killTimer int32

func newKillTimer() (killTimer, error) {
	// struct sigevent, of 64 bytes; notify 0 is SIGEV_SIGNAL.
	event := struct {
		value          uintptr
		signal, notify int32
		_              [56 - unsafe.Sizeof(uintptr(0))]byte
	}{signal: int32(syscall.SIGKILL)}
	var timer killTimer
	_, _, errno := syscall.RawSyscall(syscall.SYS_TIMER_CREATE, clockBoottime,
		uintptr(unsafe.Pointer(&event)), uintptr(unsafe.Pointer(&timer)))
	if errno != 0 {
		return 0, errno
	}
	return timer, nil
}

// set arms the timer. The system call cannot fail for an existing timer and a valid time.
func (t killTimer) set(at instant) {
	times := struct{ interval, value syscall.Timespec }{value: syscall.NsecToTimespec(int64(at))}
	syscall.RawSyscall6(syscall.SYS_TIMER_SETTIME, uintptr(t), timerAbstime, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
}

func (t killTimer) delete() {
	syscall.RawSyscall(syscall.SYS_TIMER_DELETE, uintptr(t), 0, 0)
}
