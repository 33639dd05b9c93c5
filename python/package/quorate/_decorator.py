"""The decorator form of a lock, whose name can depend on the arguments of each call."""

from __future__ import annotations

import contextlib
import functools
import inspect
import re
import string
from annotationlib import Format
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, cast

from ._lease import AsyncLease, Lease
from ._names import Name, normalize_name, normalize_names
from .errors import NotHeldError, SettingError

if TYPE_CHECKING:
    from ._lock import Lock

#: A function that computes lock names from the arguments of a call.
NameFunction = Callable[..., Iterable[Name]]

_LEASE: ContextVar[Lease | AsyncLease] = ContextVar("quorate.lease")


def current_lease() -> Lease | AsyncLease:
    """Return the lease of the innermost running function that is decorated with a lock.

    Raises:
        NotHeldError: No such function is running in this thread or task.

    >>> @voters.lock("invoice-{number}", wait=15)
    ... def pay(number):
    ...     charge(quorate.current_lease().name, token=quorate.current_lease().term)
    >>> pay(42)
    charged invoice-42
    """
    try:
        return _LEASE.get()
    except LookupError:
        raise NotHeldError(
            "no lock-decorated function is running in this thread or task: call current_lease() inside one, "
            "and pass the lease on"
        ) from None


def decorate[Function: Callable[..., Any]](
    function: Function, names: tuple[str, ...] | NameFunction, make_lock: Callable[[list[str]], Lock]
) -> Function:
    """Wrap `function` in a lock. `names` holds name templates, or is a function that computes the names."""
    _check_decoratable(function)
    make_names = names if callable(names) else _Templates(names, function)

    if inspect.iscoroutinefunction(function):

        @functools.wraps(function)
        async def locked_coroutine(*arguments: Any, **named: Any) -> Any:
            async with make_lock(normalize_names(make_names(*arguments, **named))) as lease:
                token = _LEASE.set(lease)
                try:
                    return await function(*arguments, **named)
                finally:
                    _reset(token)

        return cast(Function, locked_coroutine)

    @functools.wraps(function)
    def locked_function(*arguments: Any, **named: Any) -> Any:
        with make_lock(normalize_names(make_names(*arguments, **named))) as lease:
            token = _LEASE.set(lease)
            try:
                result = function(*arguments, **named)
            finally:
                _reset(token)
        if inspect.iscoroutine(result):
            result.close()
            raise TypeError(
                f"{_function_name(function)} has returned a coroutine, which would run without the lock: "
                "put the lock directly above the `async def`"
            )
        return result

    return cast(Function, locked_function)


def _reset(token: Any) -> None:
    # When an event loop ends, Python closes its unfinished coroutines in an arbitrary context.
    with contextlib.suppress(ValueError):
        _LEASE.reset(token)


def _function_name(function: object) -> str:
    return str(getattr(function, "__qualname__", type(function).__name__))


def _check_decoratable(function: object) -> None:
    if isinstance(function, (type, staticmethod, classmethod)) or not callable(function):
        raise TypeError(f"a lock decorates a function, not {type(function).__name__}: put it directly above the `def`")
    for layer in function, inspect.unwrap(function):
        if inspect.isgeneratorfunction(layer) or inspect.isasyncgenfunction(layer):
            raise TypeError(
                f"{_function_name(function)} is a generator, which runs only after its call has returned: "
                "use `with` inside of it, or around the loop that reads it"
            )


class _Templates(string.Formatter):
    """Names such as "invoice-{invoice.id}", whose fields are the parameters of a function."""

    def __init__(self, templates: tuple[str, ...], function: Callable[..., object]) -> None:
        self._templates = templates
        try:
            fields = [field for template in templates for _, field, _, _ in self.parse(template) if field is not None]
        except ValueError as error:
            remedy = "write {{ and }} for braces that belong to the name"
            raise SettingError(
                f"the name of the lock of {_function_name(function)} is not a template ({error}): {remedy}"
            ) from None
        # By default, `signature` evaluates the annotations, which may name something that is not defined.
        self._signature = inspect.signature(function, annotation_format=Format.STRING) if fields else None
        parameters = self._signature.parameters if self._signature else {}
        for field in fields:
            if re.split(r"[.\[]", field)[0] not in parameters:
                remedy = f"use one of these: {', '.join(parameters)}" if parameters else "remove the field"
                raise SettingError(
                    f"{{{field}}} in the lock's name is not a parameter of {_function_name(function)}: {remedy}"
                )

    def __call__(self, /, *arguments: Any, **named: Any) -> list[str]:
        values: dict[str, Any] = {}
        if self._signature is not None:
            bound = self._signature.bind(*arguments, **named)
            bound.apply_defaults()
            values = bound.arguments
        return [self.vformat(template, (), values) for template in self._templates]

    def get_field(self, field_name: str, args: Any, kwargs: Any) -> tuple[Any, Any]:
        """Reject values whose text differs between processes, because each process would lock a different name."""
        value, key = super().get_field(field_name, args, kwargs)
        if not isinstance(value, (str, bytes)) and (isinstance(value, (set, frozenset)) or " at 0x" in str(value)):
            raise SettingError(
                f"{{{field_name}}} in the lock's name has the type {type(value).__name__}, whose text differs "
                f"between processes: use something that identifies it, such as {{{field_name}.id}}"
            )
        return value, key

    def format_field(self, value: Any, format_spec: str) -> str:
        if isinstance(value, bytes) or (
            isinstance(value, (str, int)) and not isinstance(value, bool) and not format_spec
        ):
            value = normalize_name(value)
        return format(value, format_spec)
