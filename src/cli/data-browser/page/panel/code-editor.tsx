/**
 * The editor of a value, which is CodeMirror. The Tab key leaves it, so that the form works with the keyboard alone.
 */

import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import { json } from '@codemirror/lang-json';
import { bracketMatching, HighlightStyle, indentOnInput, syntaxHighlighting } from '@codemirror/language';
import { EditorState } from '@codemirror/state';
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import type { JSX } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';

/** The classes are those of the table, so both have the same colours. */
const COLOURS = HighlightStyle.define([
  { tag: tags.propertyName, class: 'field-name' },
  { tag: tags.string, class: 'string' },
  { tag: tags.number, class: 'number' },
  { tag: [tags.bool, tags.null], class: 'constant' },
]);

interface EditorProps {
  readonly initial: string;
  readonly isJson: boolean;
  /** False while the editor is hidden. */
  readonly isActive: boolean;
  /** True if the editor takes the focus when it becomes active. */
  readonly wantsFocus: boolean;
  readonly onChange: (text: string) => void;
  readonly onEscape: () => void;
}

export function CodeEditor(props: EditorProps): JSX.Element {
  const parent = useRef<HTMLDivElement>(null);
  const editor = useRef<EditorView | undefined>(undefined);
  const latest = useRef(props);
  latest.current = props;
  useLayoutEffect(() => {
    const view = new EditorView({
      parent: parent.current as HTMLElement,
      doc: props.initial,
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLElement>('link[rel=stylesheet]')?.nonce ?? ''),
        // By default, CodeMirror would turn the carriage returns of a stored text into line feeds.
        props.isJson
          ? [json(), indentOnInput(), bracketMatching(), syntaxHighlighting(COLOURS)]
          : EditorState.lineSeparator.of('\n'),
        EditorView.contentAttributes.of({ 'aria-label': 'Value of the row' }),
        EditorView.lineWrapping,
        lineNumbers(),
        highlightSpecialChars(),
        history(),
        keymap.of([
          // The form handles this key, and the default would insert a line.
          { key: 'Mod-Enter', run: () => true },
          { key: 'Escape', run: () => (latest.current.onEscape(), true) },
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        EditorView.updateListener.of(
          ({ docChanged, state }) => docChanged && latest.current.onChange(state.doc.toString()),
        ),
      ],
    });
    editor.current = view;
    return () => view.destroy();
  }, []);
  useLayoutEffect(() => {
    if (props.isActive && props.wantsFocus) editor.current?.focus();
  }, [props.isActive]);
  return <div ref={parent} class="editor" />;
}
