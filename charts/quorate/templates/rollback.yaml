{{ include "quorate.rollbackGuard" . }}
