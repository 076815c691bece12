// Changes the manifests and the lock file of a source tree so that npm can install from them, and restores them.
// Runs in the sandbox, in the folder to install in. Works with node 8 and later.
'use strict';
const fs = require('fs');
const path = require('path');

const KEPT = path.join(__dirname, 'manifests.json');
const KINDS = ['dependencies', 'devDependencies', 'optionalDependencies', 'peerDependencies'];
const FOLDERS_MAX = 2000;
// Watches files on macOS. npm refuses to install it elsewhere, and nothing is built with it.
const OF_MACOS = 'fsevents';
// `locked`: a lock file of npm determines the versions, so the manifests must still fit it.
// `package`: the folder of the package to build, if its own scripts build it. Other packages are left out, unless it needs them.
// `whole`: no package is left out.
// `without`: development requirements to leave out.
const OPTIONS = JSON.parse(process.argv[3] || '{}');

// The version that yarn's lock file chose for a requirement, by `name@range`.
const CHOICES = parsed(read(path.join(__dirname, 'choices.json')) || '') || {};

function read(file) {
  try {
    return fs.readFileSync(file, 'utf8');
  } catch (error) {
    return null;
  }
}

function parsed(text) {
  try {
    const value = JSON.parse(text.replace(/^\uFEFF/, ''));
    return value && typeof value === 'object' && !Array.isArray(value) ? value : null;
  } catch (error) {
    return null;
  }
}

// Whether npm accepts a name. Other tools also link folders under names such as `$tools`.
function isName(name) {
  return /^(@[\w.~-]+\/)?[\w.~-]+$/.test(name);
}

function entries(value) {
  return value && typeof value === 'object' ? Object.keys(value).map((key) => [key, value[key]]) : [];
}

// Whether a range is an address outside of the registry, such as a git repository.
function isAddress(range) {
  const scheme = /^([a-z+@.]+):/i.exec(range);
  if (scheme) return /^(git|http|https|ssh|github|gitlab|bitbucket|gist)$|^git[+@]/.test(scheme[1]);
  return range.includes('/') && !/^[./~@]/.test(range);
}

// Whether npm can install from a path: an archive, or a folder with a manifest. Builds make some of them later.
function isPackage(place) {
  try {
    return !fs.statSync(place).isDirectory() || fs.existsSync(path.join(place, 'package.json'));
  } catch (error) {
    return false;
  }
}

// Translates a range in the manifest of `folder` for npm; null if npm cannot install it.
function rewritten(range, folder) {
  if (/^(workspace|catalog):/.test(range)) return '*';
  const local = /^(?:file|link|portal):(.*)/.exec(range);
  if (local) return folder === null || isPackage(path.resolve(folder, local[1])) ? `file:${local[1]}` : null;
  // A yarn plugin chooses between two ranges by a variable, which is not set.
  const otherwise = /^condition:[^?]*\?[^:]*:(.*)/.exec(range);
  if (otherwise) return otherwise[1].trim() || null;
  const patched = /^patch:.*?@(?:npm(?::|%3A))?([^#]+)/.exec(range);
  if (patched) return decodeURIComponent(patched[1]);
  return isAddress(range) ? null : range;
}

// Folders to link after the installation, because npm does not: [link, target].
const links = [];

// Changes the requirements in place and returns whether any changed.
function changeRequirements(manifest, folder) {
  let changed = false;
  for (const kind of KINDS) {
    for (const [name, range] of entries(manifest[kind])) {
      if (typeof range !== 'string') continue;
      const chosen = kind === 'peerDependencies' ? undefined : CHOICES[`${name}@${range.replace(/^npm:/, '')}`];
      const isUnused = kind === 'devDependencies' && (OPTIONS.without || []).includes(name);
      const isKept = !isUnused && isName(name) && (name !== OF_MACOS || kind === 'optionalDependencies');
      const now = isKept ? chosen || rewritten(range, folder) : null;
      const local = /^(?:file|link|portal):(.*)/.exec(range);
      if (folder !== null && local && !isName(name)) {
        links.push([path.join(folder, 'node_modules', name), path.resolve(folder, local[1])]);
      }
      if (now === range) continue;
      changed = true;
      if (now === null) delete manifest[kind][name];
      else manifest[kind][name] = now;
    }
  }
  return changed;
}

// Writes out overrides such as `$name`, which stand for the range of a requirement. npm refuses to install if that
// requirement is gone, or if an override differs from a requirement.
function changeOverrides(manifest) {
  const direct = {};
  for (const kind of ['peerDependencies', 'dependencies', 'optionalDependencies', 'devDependencies']) {
    for (const [name, range] of entries(manifest[kind])) direct[name] = range;
  }
  let changed = false;
  const walk = (rules, isTop) => {
    for (const [name, rule] of entries(rules)) {
      if (typeof rule !== 'string') {
        walk(rule, false);
        continue;
      }
      const range = rule.startsWith('$') ? direct[rule.slice(1)] : rule;
      const differs = isTop && name in direct && direct[name] !== range;
      if (range === rule && !differs) continue;
      changed = true;
      if (range === undefined || differs) delete rules[name];
      else rules[name] = range;
    }
  };
  walk(manifest.overrides, true);
  return changed;
}

// Removes a script that npm runs for linked packages, although it is told to run none.
function changeScripts(manifest, place) {
  if (place === '' || !manifest.scripts || !manifest.scripts.prepare) return false;
  delete manifest.scripts.prepare;
  return true;
}

// Removes packages from addresses from a lock file that nests them, and what requires them.
function changeNested(packages) {
  let changed = false;
  for (const [name, entry] of entries(packages)) {
    if (!entry || typeof entry !== 'object') continue;
    if (typeof entry.version === 'string' && isAddress(entry.version)) {
      delete packages[name];
      changed = true;
      continue;
    }
    for (const [required, range] of entries(entry.requires)) {
      if (typeof range !== 'string' || !isAddress(range)) continue;
      delete entry.requires[required];
      changed = true;
    }
    if (changeNested(entry.dependencies)) changed = true;
  }
  return changed;
}

// Changes a lock file like its manifests, because `npm ci` refuses one that differs from them.
function changeLock(lock, root) {
  let changed = changeNested(lock.dependencies);
  const ranges = new Set();
  for (const [, entry] of entries(lock.packages)) {
    for (const kind of KINDS) entries(entry && entry[kind]).forEach(([, range]) => ranges.add(range));
  }
  // A package that is required by the address of its archive has that address in the lock file.
  const isOutside = (resolved) => /^git[+@:]/.test(resolved) || (isAddress(resolved) && ranges.has(resolved));
  for (const [place, entry] of entries(lock.packages)) {
    if (!entry || typeof entry !== 'object') continue;
    if (changeRequirements(entry, place.includes('node_modules/') ? null : path.join(root, place))) changed = true;
    if (place.includes('node_modules/') && typeof entry.resolved === 'string' && isOutside(entry.resolved)) {
      delete lock.packages[place];
      changed = true;
    }
  }
  return changed;
}

// The patterns below `packages:` in pnpm-workspace.yaml.
function pnpmPackages(text) {
  const patterns = [];
  let inside = false;
  for (const line of text.split(/\r?\n/)) {
    if (/^\S/.test(line)) inside = /^packages:\s*$/.test(line);
    const item = inside && /^\s*-\s*(['"]?)([^'"#]+)\1/.exec(line);
    if (item) patterns.push(item[2].trim());
  }
  return patterns;
}

// The folders of a tree, the root first.
function folders(root) {
  const found = [root];
  for (let at = 0; at < found.length && found.length < FOLDERS_MAX; at += 1) {
    let inner = [];
    try {
      inner = fs.readdirSync(found[at]).filter((name) => name !== 'node_modules' && !name.startsWith('.'));
    } catch (error) {
      continue;
    }
    for (const name of inner) {
      const folder = path.join(found[at], name);
      const stat = fs.lstatSync(folder);
      const depth = path.relative(root, folder).split(path.sep).length;
      if (stat.isDirectory() && depth <= 5) found.push(folder);
    }
  }
  return found;
}

// The patterns for the folders of a workspace's packages, as npm, pnpm or lerna list them.
function workspacePatterns(root, own) {
  const listed = own.workspaces && !Array.isArray(own.workspaces) ? own.workspaces.packages : own.workspaces;
  if (listed) return Array.isArray(listed) ? listed.filter((pattern) => typeof pattern === 'string') : [];
  const pnpm = read(path.join(root, 'pnpm-workspace.yaml'));
  if (pnpm !== null) return pnpmPackages(pnpm);
  // lerna installs the root alone, and links packages only into each other.
  const lerna = OPTIONS.locked || !OPTIONS.package ? null : parsed(read(path.join(root, 'lerna.json')) || '');
  if (lerna === null) return [];
  return Array.isArray(lerna.packages) ? lerna.packages.filter((pattern) => typeof pattern === 'string') : ['packages/*'];
}

// Whether a pattern such as `packages/*` fits a folder.
function fits(pattern, place) {
  const parts = pattern.replace(/^!/, '').replace(/^\.\//, '').replace(/\/$/, '').split(/(\*\*|\*|\{[^{}]*\})/);
  const escaped = (text) => text.replace(/[.+?^$()|[\]{}\\]/g, '\\$&');
  const rule = parts.map((part) => {
    if (part === '**') return '.*';
    if (part === '*') return '[^/]*';
    return /^\{.*\}$/.test(part) ? `(${part.slice(1, -1).split(',').map(escaped).join('|')})` : escaped(part);
  });
  return new RegExp(`^${rule.join('')}$`).test(place);
}

// The folders of the workspace that the package or the root needs, with the package's own. `manifests` has all by folder.
function needed(manifests, patterns) {
  const isListed = (place) => {
    const matching = patterns.filter((pattern) => fits(pattern, place));
    return matching.length > 0 && !matching.some((pattern) => pattern.startsWith('!'));
  };
  const places = new Map();
  for (const [place, manifest] of manifests) {
    if (isListed(place) && typeof manifest.name === 'string') places.set(manifest.name, place);
  }
  const found = ['', OPTIONS.package];
  for (let at = 0; at < found.length; at += 1) {
    const manifest = manifests.get(found[at]) || {};
    for (const kind of KINDS) {
      for (const [name] of entries(manifest[kind])) {
        if (places.has(name) && !found.includes(places.get(name))) found.push(places.get(name));
      }
    }
  }
  return found.slice(1);
}

function change(root) {
  const kept = [];
  const put = (file, text, value, back = text) => {
    kept.push([file, back]);
    fs.writeFileSync(file, JSON.stringify(value, null, 2) + '\n');
  };
  const own = parsed(read(path.join(root, 'package.json')) || '') || {};
  const patterns = workspacePatterns(root, own);
  const texts = new Map();
  const manifests = new Map();
  for (const folder of patterns.length || OPTIONS.package ? folders(root) : [root]) {
    const text = read(path.join(folder, 'package.json'));
    const manifest = text === null ? null : parsed(text);
    if (!manifest) continue;
    texts.set(path.relative(root, folder), text);
    manifests.set(path.relative(root, folder), manifest);
  }
  let list = own.workspaces ? null : patterns;
  if (OPTIONS.package && !OPTIONS.locked && !OPTIONS.whole) list = needed(manifests, patterns);
  for (const [place, manifest] of manifests) {
    const file = path.join(root, place, 'package.json');
    const text = texts.get(place);
    const changed = [changeRequirements(manifest, path.join(root, place)), changeOverrides(manifest), changeScripts(manifest, place)].includes(true);
    if (place === '' && list && list.length) {
      manifest.workspaces = list;
      // Scripts that run in all packages need this list too. A private root is never packed, so it may keep the list.
      const whole = JSON.stringify(Object.assign({}, own, { workspaces: patterns }), null, 2);
      put(file, text, manifest, own.private === true && !own.workspaces && patterns.length ? whole : text);
    } else if (changed) {
      put(file, text, manifest);
    }
  }
  for (const name of ['package-lock.json', 'npm-shrinkwrap.json']) {
    const file = path.join(root, name);
    const text = read(file);
    const lock = text === null ? null : parsed(text);
    if (lock && changeLock(lock, root)) put(file, text, lock);
  }
  fs.writeFileSync(KEPT, JSON.stringify({ kept, links }));
}

function restore() {
  const { kept, links } = JSON.parse(read(KEPT));
  for (const [file, text] of kept) fs.writeFileSync(file, text);
  for (const [link, target] of links) {
    fs.mkdirSync(path.dirname(link), { recursive: true });
    if (fs.existsSync(target) && !fs.existsSync(link)) fs.symlinkSync(target, link);
  }
}

if (process.argv[2] === 'change') change(process.cwd());
else restore();
