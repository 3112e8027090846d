"""What PyMongo passes to a connection and expects back: a command as OP_MSG, and a response."""

from __future__ import annotations

from typing import Any

import bson
from bson import CodecOptions
from pymongo.message import _OpMsg

from ..types import Document
from ._values import LOSSLESS, Decoder

#: The flags follow the header, and the body follows them and its kind.
_FLAGS_OFFSET, _BODY_OFFSET = 16, 21
_bson: Any = bson


def command_of(message: bytes) -> Document:
    """PyMongo sends the body first. Each document sequence becomes an array of the command."""
    end = _BODY_OFFSET + int.from_bytes(message[_BODY_OFFSET : _BODY_OFFSET + 4], "little")
    command: Document = _bson.decode(message[_BODY_OFFSET:end], LOSSLESS)
    while end < len(message):
        start, end = end + 5, end + 1 + int.from_bytes(message[end + 1 : end + 5], "little")
        separator = message.index(b"\0", start)
        command[message[start:separator].decode()] = _bson.decode_all(message[separator + 1 : end], LOSSLESS)
    return command


def is_unacknowledged(message: bytes) -> bool:
    return bool(message[_FLAGS_OFFSET] & _OpMsg.MORE_TO_COME)


class Response:
    """Stands in for `_OpMsg`. It is encoded as BSON only for codec options that its decoder does not serve."""

    more_to_come = False

    def __init__(self, document: Document, decoder: Decoder):
        self._document, self._decoder = document, decoder

    def unpack_response(
        self, cursor_id: int | None = None, codec_options: Any = None, user_fields: Any = None, legacy_response: bool = False
    ) -> list[Any]:
        options: CodecOptions[Any] = codec_options
        if self._decoder.serves(options):
            return [self._document]
        return self._encoded().unpack_response(cursor_id, options, user_fields)

    def raw_response(self, cursor_id: int | None = None, user_fields: Any = None) -> list[Any]:
        return self._encoded().raw_response(cursor_id, user_fields)

    def _encoded(self) -> _OpMsg:
        return _OpMsg(0, bson.encode(self._document, codec_options=self._decoder.options))
