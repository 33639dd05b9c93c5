module quorate.dev/go

go 1.27.0
